/**
 * Packs the Settee that runs this command for a new project, which cannot get it from a registry.
 *
 *     a checkout                    is built and packed as the single package
 *     the single package            is packed again, from its installed files
 *     settee beside @settee/NAME    are packed again, one tarball each
 */
// tidy: decodes its own files
import { existsSync } from 'node:fs'
import { cp, mkdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { findPackageJSON } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { cliError } from '@settee/boot/internal/cli'
import { version } from '@settee/server/internal'
import { npmPack } from './npm-pack.ts'

const packageDir = join(import.meta.dirname, '..', '..')
/** The root of a checkout, where this package is `packages/product/settee`. */
const checkoutDir = join(packageDir, '..', '..', '..')
/** The root of the single package, where this package is `bundle/settee`. */
const singlePackageDir = join(packageDir, '..', '..')

interface Manifest {
  readonly name: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly scripts?: unknown
}

/**
 * @param vendorDir is created and filled with the tarballs.
 * @returns their file names, by package.
 * @throws SETTEE_CLI_PACK_FAILED.
 */
export async function packSettee(
  vendorDir: string,
  onProgress: (message: string) => void,
): Promise<ReadonlyMap<string, string>> {
  await mkdir(vendorDir)
  if (packageDir === join(checkoutDir, 'packages', 'product', 'settee') && isBuildable()) {
    onProgress('Building Settee for the new project. The first build takes a few minutes.')
    await npmPack(checkoutDir, [], vendorDir, onProgress)
    return tarballsOf(['settee'], vendorDir)
  }
  onProgress('Packing this installation of Settee for the new project.')
  const isSinglePackage = basename(dirname(packageDir)) === 'bundle'
  const folders = await findInstalled(isSinglePackage ? singlePackageDir : packageDir, new Map())
  const copiesDir = join(vendorDir, 'copies')
  for (const [name, folder] of folders) await copyPackage(folder, join(copiesDir, name))
  const specs = [...folders.keys()].map((name) => `./${name}`)
  await npmPack(copiesDir, specs, vendorDir, onProgress)
  await rm(copiesDir, { recursive: true })
  return tarballsOf([...folders.keys()], vendorDir)
}

/** The folder that deploy/build.sh writes has the layout of a checkout, but not its scripts. */
function isBuildable(): boolean {
  return existsSync(join(checkoutDir, 'scripts', 'lifecycle.js'))
}

/** Adds the package in `folder` and the Settee packages that it depends on to `foldersByName`. */
async function findInstalled(
  folder: string,
  foldersByName: Map<string, string>,
): Promise<Map<string, string>> {
  const { name, dependencies = {} } = await readManifest(folder)
  foldersByName.set(name, folder)
  for (const dependency of Object.keys(dependencies)) {
    if (!dependency.startsWith('@settee/') || foldersByName.has(dependency)) continue
    const manifest = findPackageJSON(dependency, join(folder, 'package.json'))!
    await findInstalled(await realpath(dirname(manifest)), foldersByName)
  }
  return foldersByName
}

/** The copy has no scripts, because those build the package and work only in a checkout. */
async function copyPackage(folder: string, target: string): Promise<void> {
  const filter = (path: string): boolean => path !== join(folder, 'node_modules')
  await cp(folder, target, { recursive: true, filter })
  const { scripts: _, ...manifest } = await readManifest(folder)
  await rm(join(target, 'package.json'))
  await writeFile(join(target, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`)
}

async function readManifest(folder: string): Promise<Manifest> {
  return JSON.parse(await readFile(join(folder, 'package.json'), 'utf8')) as Manifest
}

function tarballsOf(names: readonly string[], vendorDir: string): ReadonlyMap<string, string> {
  return new Map(
    names.map((name) => {
      const file = `${name.replace('@', '').replace('/', '-')}-${version}.tgz`
      if (existsSync(join(vendorDir, file))) return [name, file]
      throw cliError(
        'SETTEE_CLI_PACK_FAILED',
        `"npm pack" did not create ${file}; use npm 9 or later`,
      )
    }),
  )
}
