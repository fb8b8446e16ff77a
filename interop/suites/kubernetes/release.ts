/** One release of the Helm chart, and what an operator does with it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect, getCACertificates, setDefaultCACertificates } from 'node:tls'
import type { Nodes } from '@settee/cluster/internal/api'
import type { ReplicaView } from '@settee/mq/internal/api'
import { runCommand } from './command.ts'
import { repository, serverImage } from './image-builds.ts'
import { apply, kubectl, listPods, readSecret, waitUntil, type Pod } from './kubectl.ts'

export const releaseNamespace = 'settee'

const chart = join(repository, 'deploy/helm/settee')
const nodeCount = 3
/** The image, and what three nodes on one small machine need. */
const oneMachineFlags = [
  `--set=image.repository=${serverImage.split(':')[0]}`,
  '--set=antiAffinity=false',
  '--set=resources.requests.cpu=100m',
]

export class Release {
  readonly name: string
  /** What `helm install` has printed. */
  #notes = ''
  #session = ''

  constructor(name: string) {
    this.name = name
  }

  /** The session of the user admin. */
  get session(): string {
    return this.#session
  }

  /** The address of the Service, which reaches any ready node. */
  get httpUrl(): string {
    return `https://${this.name}.${releaseNamespace}.svc:7091`
  }

  /** The variables that the notes give to applications. */
  get applicationVariables(): Readonly<Record<string, string>> {
    const lines = this.#notes.matchAll(/^ +(SETTEE_\w+)=(\S+)$/gm)
    return Object.fromEntries(lines.map(([, name, value]) => [name!, value!]))
  }

  /** Returns the number of values that it has set. */
  async install(...flags: readonly string[]): Promise<number> {
    this.#notes = await this.#helm('install', chart, '--wait', ...oneMachineFlags, ...flags)
    const files = await readSecret(releaseNamespace, `${this.name}-tls`)
    setDefaultCACertificates([...getCACertificates('default'), files['ca.crt']!])
    const login = 'settee login as admin < /etc/settee/node/admin-password'
    const exec = ['-n', releaseNamespace, 'exec', `${this.name}-0`, '--', 'sh', '-c', login]
    this.#session = (await waitUntil('admin can log in', () => kubectl(...exec))).trim()
    await this.whenHealthy()
    return oneMachineFlags.length + flags.length
  }

  async upgrade(...flags: readonly string[]): Promise<void> {
    await this.#helm('upgrade', chart, '--reset-then-reuse-values', ...flags)
  }

  async rollBack(): Promise<void> {
    await this.#helm('rollback')
  }

  async uninstall(): Promise<void> {
    await this.#helm('uninstall', '--wait')
    await waitUntil('its pods are gone', async () => (await this.listPods()).length === 0)
  }

  /** Runs a command with the shell function that the notes define. */
  settee(...words: readonly string[]): Promise<string> {
    const [definition] = /settee\(\) \{.*/.exec(this.#notes)!
    return runCommand(['bash', '-c', `${definition}\nsettee "$@"`, 'bash', ...words])
  }

  async createTokenSecret(namespace: string, application: string): Promise<void> {
    const token = await this.settee('access', 'create-token', application)
    const metadata = { name: `${application}-settee-token`, namespace }
    await apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData: { token } })
  }

  async get<Answer>(path: string): Promise<Answer> {
    const response = await fetch(`${this.httpUrl}/api/v1/${path}`, {
      headers: { authorization: `Bearer ${this.#session}`, connection: 'close' },
      signal: AbortSignal.timeout(10_000),
    })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return (await response.json()) as Answer
  }

  listPods(): Promise<readonly Pod[]> {
    const selector = `app.kubernetes.io/name=settee,app.kubernetes.io/instance=${this.name}`
    return listPods(releaseNamespace, selector)
  }

  /** Waits for one leader, two followers and three replicas in sync. Returns the leader's pod. */
  whenHealthy(): Promise<string> {
    return waitUntil(`${this.name} is healthy`, async () => {
      const { nodes } = await this.get<Nodes>('cluster/nodes')
      const roles = nodes.map(({ role, problem }) => role + problem)
      assert.deepEqual(roles.toSorted(), ['follower', 'follower', 'leader'])
      const replicas = await this.get<ReplicaView[]>('mq/replicas')
      assert.equal(replicas.filter(({ state }) => state === 'complete').length, nodeCount)
      return nodes.find(({ role }) => role === 'leader')!.address.split('.')[0]
    })
  }

  /** Returns the serial number of the certificate that each node presents. */
  readSerialNumbers(): Promise<readonly string[]> {
    const urls = this.applicationVariables['SETTEE_URL']!.split(',').map((url) => new URL(url))
    return Promise.all(
      urls.map(async ({ hostname, port }) => {
        const socket = connect({ host: hostname, servername: hostname, port: Number(port) })
        await once(socket, 'secureConnect')
        const { serialNumber } = socket.getPeerCertificate()
        socket.destroy()
        return serialNumber
      }),
    )
  }

  #helm(verb: string, ...words: readonly string[]): Promise<string> {
    return runCommand(['helm', verb, this.name, ...words, '-n', releaseNamespace, '--timeout=5m'])
  }
}
