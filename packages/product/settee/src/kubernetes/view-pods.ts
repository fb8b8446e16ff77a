/** Reads the state of each node from its pod and from its metrics. */
import { cliError } from '@settee/boot/internal/cli'
import { messageOf, readTextFile, type Secret } from '@settee/kit/internal'
import type { ApiServer, Pod } from './api-server.ts'
import { requestText } from './request-text.ts'
import type { NodeReport, PodView } from './upgrade-step.ts'

const containerName = 'settee'

export interface Nodes {
  readonly apiServer: ApiServer
  readonly statefulSet: string
  /** The file with the CA of the nodes. */
  readonly caPath: string
  /** While the shared token is being changed, a node accepts only some of these. */
  readonly tokens: readonly Secret[]
}

/** Rejects if the API server cannot yet tell which pods are outdated. */
export async function viewPods(nodes: Nodes): Promise<PodView[]> {
  const { apiServer, statefulSet } = nodes
  const set = await apiServer.findStatefulSet(statefulSet)
  if (set === undefined || (set.status?.observedGeneration ?? 0) < set.metadata.generation) {
    throw cliError('SETTEE_CLI_REFUSED', `the StatefulSet ${statefulSet} has no current status`)
  }
  const names = Array.from({ length: set.spec.replicas }, (_, index) => `${statefulSet}-${index}`)
  return Promise.all(
    names.map(async (name): Promise<PodView> => {
      const pod = await apiServer.findPod(name)
      if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) {
        return { name, isOutdated: false, state: 'absent', problem: 'being replaced' }
      }
      const revision = pod.metadata.labels?.['controller-revision-hash']
      const hostName = `${name}.${set.spec.serviceName}.${apiServer.namespace}.svc`
      const isOutdated = revision !== set.status!.updateRevision
      return { name, isOutdated, ...(await viewNode(nodes, pod, hostName)) }
    }),
  )
}

async function viewNode(
  nodes: Nodes,
  pod: Pod,
  hostName: string,
): Promise<Omit<PodView, 'name' | 'isOutdated'>> {
  const { conditions = [], containerStatuses = [], podIP } = pod.status ?? {}
  const state = containerStatuses.find(({ name }) => name === containerName)?.state
  if (state?.running === undefined || podIP === undefined) {
    const scheduling = conditions.find(({ type }) => type === 'PodScheduled')?.message
    const reason = (state?.waiting ?? state?.terminated)?.reason ?? scheduling ?? 'Pending'
    return { state: 'stopped', problem: `not running (${reason})` }
  }
  try {
    const report = parseReport(await readMetrics(nodes, pod, hostName))
    const isReady = conditions.some(({ type, status }) => type === 'Ready' && status === 'True')
    return isReady
      ? { state: 'ready', problem: '', report }
      : { state: 'unready', problem: 'not ready', report }
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
      ? { state: 'closed', problem: 'not listening' }
      : { state: 'unknown', problem: `not reporting (${messageOf(error)})` }
  }
}

/** Connects by IP address, because DNS may still have the address of the pod's predecessor. */
async function readMetrics(nodes: Nodes, pod: Pod, servername: string): Promise<string> {
  const { ports } = pod.spec.containers.find(({ name }) => name === containerName)!
  const port = ports!.find(({ name }) => name === 'http')!.containerPort
  const ca = readTextFile(nodes.caPath)
  const options = { host: pod.status!.podIP, port, servername, ca, path: '/metrics' }
  for (const token of nodes.tokens) {
    const { status, body } = await requestText(options, token.reveal())
    if (status === 200) return body
    if (status !== 401) throw cliError('SETTEE_CLI_REFUSED', `/metrics has the status ${status}`)
  }
  throw cliError('SETTEE_CLI_REFUSED', 'it refuses the token; change a token by way of NEW,OLD')
}

function parseReport(metrics: string): NodeReport {
  // The metrics that applications export have labels, and those of the node itself have none.
  const read = (name: string): number =>
    Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1] ?? 0)
  const hasReplicas = read('settee_mq_is_in_database') === 0
  return {
    isLeader: read('settee_cluster_leads') === 1,
    isFit: read('settee_cluster_fit') === 1,
    isInSync: !hasReplicas || read('settee_mq_replica_is_in_sync') === 1,
    inSyncCount: hasReplicas ? read('settee_mq_replicas_in_sync') : undefined,
  }
}
