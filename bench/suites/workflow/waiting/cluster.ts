/** The control plane of the case `waiting`: a single server on SQLite, or two nodes on PostgreSQL. */
import { cpuUsOf, familyCpuUsOf } from '@settee/bench/usage'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { NodeProcess } from '../../../../interop/suites/cluster/nodes.ts'

export interface Cluster {
  /** Only the first has been started. */
  readonly nodes: readonly NodeProcess[]
  readonly urls: readonly string[]
  /** Of the leader and the database. */
  cpuUs(): number
  readMetric(name: string): Promise<number>
  leader: NodeProcess
}

const postgresArgs = ['--fsync=on', '--max_wal_size=4GB', '--shared_buffers=256MB']

export async function startCluster(
  stack: AsyncDisposableStack,
  database: string,
  flags: readonly string[],
): Promise<Cluster> {
  const postgres = database === 'postgres' ? await startPostgres({ args: postgresArgs }) : undefined
  if (postgres !== undefined) stack.defer(() => postgres.stop())
  const [nodes, urls]: [NodeProcess[], string[]] = [[], []]
  while (nodes.length < (postgres ? 2 : 1)) {
    const port = await freePort()
    const shared = postgres && [`--journal=${postgres.url}`, `--cluster.port=${await freePort()}`]
    const own = [`--http.port=${port}`, ...(shared ?? []), ...flags]
    nodes.push(stack.use(new NodeProcess(await freePort(), own)))
    urls.push(`http://127.0.0.1:${port}`)
  }
  await nodes[0]!.run()
  const cluster: Cluster = {
    nodes,
    urls,
    leader: nodes[0]!,
    cpuUs: () => cpuUsOf(cluster.leader.pid) + (postgres ? familyCpuUsOf(postgres.pid) : 0),
    async readMetric(name) {
      const response = await fetch(`${urls[nodes.indexOf(cluster.leader)]}/metrics`)
      return Number(new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(await response.text())?.[1])
    },
  }
  return cluster
}
