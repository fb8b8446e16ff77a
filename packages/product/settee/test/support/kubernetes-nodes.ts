/** Real nodes behind a fake API server, which restarts a node when its pod is deleted. */
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { RunningApp } from '@settee/boot'
import { Secret } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { ApiServer, type Pod } from '../../src/kubernetes/api-server.ts'
import type { Nodes } from '../../src/kubernetes/view-pods.ts'
import { flagsOf, host, portOf, TestAuthority } from './authority.ts'
import { createRaftUrl, TestNodes, urlOf } from './raft-nodes.ts'

const token = 'the-shared-token'
const accountToken = 'the-token-of-the-account'
/** A node does not start with this revision of the template. */
export const brokenRevision = 'broken'

interface PodState {
  revision: string
  isDeleted: boolean
  node: RunningApp | undefined
}

export class KubernetesNodes extends AsyncDisposableStack {
  /** The revision of the StatefulSet's template. */
  revision = 'first'
  /** Each deleted pod, with its role and the number of ready pods at that moment. */
  readonly deletions: { pod: string; wasLeader: boolean; readyCount: number }[] = []
  readonly folder: string = createTemporaryFolder(this)
  readonly passwordPath: string = join(this.folder, 'admin-password')
  readonly #authority = this.adopt(new TestAuthority(), (authority) => authority.remove())
  readonly #tls = this.#authority.settingsOf('settee', { hosts: [host, '*.nodes.test.svc'] })
  readonly #nodes = this.use(new TestNodes())
  readonly #pods = new Map<string, PodState>()
  readonly #restarts: Promise<void>[] = []
  #journal = ''
  #isDiskless = false

  /** The variables with which a command reaches the nodes. */
  get env(): Record<string, string> {
    const urls = [...this.#pods.values()].flatMap(({ node }) => (node ? urlOf(node) : []))
    return { SETTEE_URL: urls.join(','), SETTEE_TLS_CA: this.#tls['tls.ca']! }
  }

  /** @param databaseUrl gives diskless nodes on this journal. Default: Raft, and volumes. */
  async start(databaseUrl?: string): Promise<Nodes> {
    writeFileSync(this.passwordPath, `a "password" with $(all) \\ 字 #&%\n`)
    this.#isDiskless = databaseUrl !== undefined
    this.#journal = databaseUrl ?? (await createRaftUrl('012'))
    await Promise.all([0, 1, 2].map((index) => this.#createPod(`settee-${index}`)))
    this.defer(async () => {
      await Promise.all(this.#restarts)
    })

    const server = createServer(this.#authority.issue('kubernetes'), (request, response) => {
      const isAllowed = request.headers.authorization === `Bearer ${accountToken}`
      const object = isAllowed ? this.#answer(request.method!, request.url!) : undefined
      response.writeHead(isAllowed ? (object ? 200 : 404) : 401).end(JSON.stringify(object))
    })
    await once(this.use(server).listen(0, host), 'listening')
    const files = { token: accountToken, namespace: 'test', 'ca.crt': this.#authority.root.cert }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.folder, name), text)
    const { port } = server.address() as AddressInfo
    return {
      apiServer: new ApiServer({ host, port, accountFolder: this.folder }),
      statefulSet: 'settee',
      caPath: this.#tls['tls.ca']!,
      tokens: [new Secret(token)],
    }
  }

  async #createPod(name: string): Promise<void> {
    const pod: PodState = { revision: this.revision, isDeleted: false, node: undefined }
    this.#pods.set(name, pod)
    if (pod.revision === brokenRevision) return
    const flags = flagsOf({
      ...this.#tls,
      token,
      'config.key': 'ab'.repeat(32),
      'login.enabled': 'true',
      'login.admin-password-file': this.passwordPath,
      'admission.max-connects': '0',
      'log.level': 'off',
      ...(this.#isDiskless && { 'mq.store': 'database', 'cluster.lease': '10s' }),
    })
    pod.node = await this.#nodes.start(name, this.#journal, ...flags)
  }

  #answer(method: string, path: string): object | undefined {
    if (path === '/apis/apps/v1/namespaces/test/statefulsets/settee') {
      const status = { observedGeneration: 1, updateRevision: this.revision }
      return { metadata: { generation: 1 }, spec: { replicas: 3, serviceName: 'nodes' }, status }
    }
    const name = path.replace('/api/v1/namespaces/test/pods/', '')
    const pod = this.#pods.get(name)
    if (pod === undefined) return undefined
    if (method === 'DELETE') this.#restarts.push(this.#replacePod(name, pod))
    return describePod(pod)
  }

  async #replacePod(name: string, pod: PodState): Promise<void> {
    const readyCount = [...this.#pods.values()].filter(isReady).length
    const wasLeader = pod.node?.context.journal.isCurrent() ?? false
    this.deletions.push({ pod: name, wasLeader, readyCount })
    pod.isDeleted = true
    await pod.node?.stop()
    if (this.#isDiskless) rmSync(this.#nodes.at(name), { recursive: true })
    await this.#createPod(name)
  }
}

function isReady({ node, isDeleted }: PodState): boolean {
  if (node === undefined || isDeleted) return false
  return node.context.modules.every(({ instance }) => !instance.notReadyReason?.())
}

function describePod(pod: PodState): Pod {
  const { node, revision, isDeleted } = pod
  const containerPort = node ? portOf({ address: urlOf(node) }) : 0
  const reason = revision === brokenRevision ? 'CrashLoopBackOff' : 'ContainerCreating'
  return {
    metadata: {
      labels: { 'controller-revision-hash': revision },
      ...(isDeleted && { deletionTimestamp: new Date().toISOString() }),
    },
    spec: { containers: [{ name: 'settee', ports: [{ name: 'http', containerPort }] }] },
    status: {
      podIP: host,
      conditions: [{ type: 'Ready', status: isReady(pod) ? 'True' : 'False' }],
      containerStatuses: [
        { name: 'settee', state: node ? { running: {} } : { waiting: { reason } } },
      ],
    },
  }
}
