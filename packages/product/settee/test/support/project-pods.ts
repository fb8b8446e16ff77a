/**
 * Runs the containers of a project's kubernetes.yaml as processes, against a control plane with
 * TLS. Volumes become temporary folders, and the declared ports become free ports.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { get as getHttp } from 'node:http'
import { get as getHttps } from 'node:https'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { createControlPlane } from '@settee/server'
import { startControlPlane, type TestControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import { startProcess, type TestProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { parseAllDocuments } from 'yaml'
import { host, TestAuthority } from './authority.ts'

interface Probe {
  readonly httpGet: { readonly port: string; readonly scheme: string; readonly path: string }
}

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } }
}

export interface PodSpec {
  readonly terminationGracePeriodSeconds: number
  readonly securityContext: object
  readonly volumes: readonly { readonly name: string; readonly secret?: { secretName: string } }[]
  readonly containers: readonly {
    readonly name: string
    readonly image: string
    readonly command: readonly string[]
    readonly env: readonly Variable[]
    readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
    readonly startupProbe: Probe
    readonly readinessProbe: Probe
    readonly livenessProbe: Probe
    readonly lifecycle: { readonly preStop: { readonly sleep: { readonly seconds: number } } }
    readonly securityContext: object
    readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
  }[]
}

export interface RunningPod {
  readonly process: TestProcess
  /** The folder of each volume, by its path in the container. */
  readonly folders: ReadonlyMap<string, string>
  /** The address of the port `http`, without a scheme. */
  readonly address: string
}

type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>

export function readPods(projectFolder: string): readonly PodSpec[] {
  const documents = parseAllDocuments(readFileSync(join(projectFolder, 'kubernetes.yaml'), 'utf8'))
  assert.deepEqual(
    documents.flatMap(({ errors }) => errors),
    [],
  )
  return documents.flatMap((document) => document.toJS().spec.template?.spec ?? [])
}

export class PodRunner {
  readonly plane: TestControlPlane
  readonly authority: TestAuthority
  readonly #owner: Owner

  static async start(owner: Owner): Promise<PodRunner> {
    const authority = new TestAuthority()
    onCleanUp(owner, () => authority.remove())
    const tls = authority.settingsOf('settee', { hosts: ['localhost', 'member'] })
    const settings = { ...tls, token: 'shared-token', 'registry.warm-up': '0' }
    const plane = await startControlPlane(owner, createControlPlane(), { settings })
    return new PodRunner(owner, plane, authority)
  }

  private constructor(owner: Owner, plane: TestControlPlane, authority: TestAuthority) {
    this.#owner = owner
    this.plane = plane
    this.authority = authority
  }

  /**
   * Resolves when all three probes have succeeded.
   * @param imageEnv the variables that the process has before those of the manifest.
   */
  async run(
    projectFolder: string,
    pod: PodSpec,
    imageEnv: NodeJS.ProcessEnv,
    databaseUrl = '',
  ): Promise<RunningPod> {
    const container = pod.containers[0]!
    const secrets = await this.#createSecrets(container.name, databaseUrl)
    const folders = this.#mountVolumes(pod, secrets)
    const ports = new Map<string, string>()
    for (const { containerPort } of container.ports)
      ports.set(String(containerPort), String(await freePort()))
    const valueOf = ({ name, value, valueFrom }: Variable): string => {
      const reference = valueFrom?.secretKeyRef
      if (reference !== undefined) return secrets[reference.name]![reference.key]!
      if (value === undefined) return host
      if (name === 'SETTEE_URL') return this.plane.url
      if (!value.startsWith('/')) return ports.get(value) ?? value
      const mountPath = [...folders.keys()].find((path) => `${value}/`.startsWith(`${path}/`))
      assert.ok(mountPath !== undefined, `${name} is not on a volume`)
      return value.replace(mountPath, folders.get(mountPath)!)
    }
    const env = Object.fromEntries(container.env.map((one) => [one.name, valueOf(one)]))
    const [program, ...args] = container.command
    assert.equal(program, 'node')
    const options = { cwd: projectFolder, env: { ...imageEnv, ...env } }
    const started = startProcess(this.#owner, process.execPath, args, options)
    const addressOf = (portName: string): string =>
      `${host}:${ports.get(String(container.ports.find(({ name }) => name === portName)!.containerPort))}`
    const { startupProbe, readinessProbe, livenessProbe } = container
    for (const { httpGet } of [startupProbe, readinessProbe, livenessProbe]) {
      const url = `${httpGet.scheme.toLowerCase()}://${addressOf(httpGet.port)}${httpGet.path}`
      await until(async () => started.child.exitCode !== null || (await probe(url)) === 200)
      assert.equal(started.child.exitCode, null, started.output)
    }
    return { process: started, folders, address: addressOf('http') }
  }

  async #createSecrets(name: string, databaseUrl: string): Promise<Secrets> {
    const { url, context } = this.plane
    const response = await context.admission.fetch(`${url}/api/v1/access/tokens`, {
      method: 'POST',
      headers: { authorization: 'Bearer shared-token', 'content-type': 'application/json' },
      body: JSON.stringify({ service: name, by: 'test' }),
    })
    assert.ok(response.ok, await response.clone().text())
    const { token } = (await response.json()) as { token: string }
    const { cert, key } = this.authority.issue(name, { hosts: ['member'] })
    return {
      [`${name}-settee-token`]: { token: `${token}\n` },
      [`${name}-settee-tls`]: {
        'tls.crt': cert,
        'tls.key': key,
        'ca.crt': this.authority.root.cert,
      },
      [`${name}-database`]: { url: databaseUrl },
      [`${name}-console`]: { password: 'a-password-for-the-test' },
    }
  }

  #mountVolumes({ containers, volumes }: PodSpec, secrets: Secrets): ReadonlyMap<string, string> {
    return new Map(
      containers[0]!.volumeMounts.map(({ name, mountPath }) => {
        const folder = createTemporaryFolder(this.#owner)
        const secret = volumes.find((volume) => volume.name === name)?.secret
        for (const [key, text] of Object.entries(secret ? secrets[secret.secretName]! : {}))
          writeFileSync(join(folder, key), text)
        return [mountPath, folder]
      }),
    )
  }
}

/** Like a kubelet, it has no token or certificate, and does not verify the server. */
function probe(url: string): Promise<number | undefined> {
  const get = url.startsWith('https:') ? getHttps : getHttp
  return new Promise((resolve) => {
    get(url, { rejectUnauthorized: false, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    ).on('error', () => resolve(undefined))
  })
}
