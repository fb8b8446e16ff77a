/**
 * Builds the images with Buildah, without an image registry. The base image is Debian with this
 * process's Node, in place of `node:26-slim`.
 */
import { existsSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runCommand } from './command.ts'

const baseImage = `localhost/base:${process.versions.node}`
/** The image of a pod's sandbox. */
export const pauseImage = 'localhost/pause:1'

const certificates = '/etc/ssl/certs/ca-certificates.crt'

export interface ImageBuild {
  readonly name: string
  readonly context: string
  readonly dockerfile: string
  readonly flags?: readonly string[]
}

export class Images {
  readonly #cache: string
  readonly #configFile: string
  readonly #built: string[] = []

  /** @param cache keeps the layers between runs. */
  constructor(cache: string) {
    this.#cache = cache
    this.#configFile = join(cache, 'containers.conf')
  }

  async buildBase(): Promise<void> {
    // Buildah would otherwise create /etc/cni.
    const networks = JSON.stringify(join(this.#cache, 'networks'))
    await writeFile(this.#configFile, `[network]\nnetwork_config_dir = ${networks}\n`)
    const known = await this.#buildah('images', '--format', '{{.Name}}:{{.Tag}}')
    if (!known.split('\n').includes(baseImage)) await this.#createBase()
    const container = await this.#buildah('from', '--pull-never', baseImage)
    await this.#buildah('config', '--entrypoint', '["sleep", "infinity"]', container)
    await this.#buildah('commit', '--quiet', '--rm', container, pauseImage)
    this.#built.push(pauseImage)
  }

  async build({ name, context, dockerfile, flags = [] }: ImageBuild): Promise<void> {
    const options = ['--isolation', 'chroot', '--pull-never', '--format', 'docker', '--layers']
    const words = ['--build-arg', `BASE=${baseImage}`, ...flags, '--file', dockerfile]
    await this.#buildah('build', ...options, ...words, '--tag', name, context)
    this.#built.push(name)
  }

  /** Writes all built images into one OCI layout, in which they share their layers. */
  async exportTo(folder: string): Promise<void> {
    for (const name of this.#built) {
      const flags = ['--quiet', '--disable-compression', '--format', 'oci']
      await this.#buildah('push', ...flags, name, `oci:${folder}:${name}`)
    }
  }

  /** Removes the working containers of failed builds, and the mount that the storage keeps. */
  async close(): Promise<void> {
    await this.#buildah('rm', '--all')
    const overlay = join(this.#cache, 'storage', 'overlay')
    const mounts = await runCommand(['findmnt', '--raw', '--output', 'TARGET'])
    if (mounts.split('\n').includes(overlay)) await runCommand(['umount', overlay])
  }

  async #createBase(): Promise<void> {
    const folder = await mkdtemp(join(this.#cache, 'base-'))
    const root = join(folder, 'root')
    try {
      // Its mounts end with the namespace, also if it fails.
      const packages = ['--variant=minbase', '--include=libatomic1']
      await runCommand(['unshare', '--mount', 'debootstrap', ...packages, 'bookworm', root])
      await rm(join(root, 'var/cache/apt/archives'), { recursive: true })
      await addNode(root, folder)
      const container = await this.#buildah('from', 'scratch')
      await this.#buildah('add', '--quiet', container, root, '/')
      const path = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
      const trust = `NODE_EXTRA_CA_CERTS=${certificates}`
      await this.#buildah('config', '--env', path, '--env', trust, container)
      await this.#buildah('commit', '--quiet', '--rm', container, baseImage)
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }

  async #buildah(...words: readonly string[]): Promise<string> {
    const storage = ['--root', join(this.#cache, 'storage'), '--storage-driver', 'overlay']
    const state = ['--runroot', join(this.#cache, 'run')]
    // npm passes the repository's Node options on, which a build must not get.
    const command = ['env', '-u', 'NODE_OPTIONS', 'buildah', ...storage, ...state, ...words]
    return (await runCommand(command, { env: { CONTAINERS_CONF: this.#configFile } })).trim()
  }
}

/** Adds what the official image has: Node, npm and the user `node`. It trusts this machine's CAs. */
async function addNode(root: string, scratch: string): Promise<void> {
  const bin = join(root, 'usr/local/bin')
  const npm = join(root, 'usr/local/lib/node_modules/npm')
  await copyFile(process.execPath, join(bin, 'node'))
  await mkdir(npm, { recursive: true })
  const tarball = await runCommand(['npm', 'pack', '--silent', 'npm@11'], { cwd: scratch })
  await runCommand([
    'tar',
    '-xzf',
    join(scratch, tarball.trim()),
    '--strip-components=1',
    '-C',
    npm,
  ])
  for (const name of ['npm', 'npx']) {
    await symlink(`../lib/node_modules/npm/bin/${name}-cli.js`, join(bin, name))
  }
  await runCommand(['useradd', '--root', root, '--create-home', '--uid', '1000', 'node'])
  await mkdir(join(root, certificates, '..'), { recursive: true })
  if (existsSync(certificates)) await copyFile(certificates, join(root, certificates))
  else await writeFile(join(root, certificates), '')
}
