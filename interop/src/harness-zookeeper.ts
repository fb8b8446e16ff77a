/** A real ZooKeeper server on a free port of loopback. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildJava, startJava, type JavaBuild } from './harness-java.ts'

export const zooKeeperVersion = '3.9.6'

export interface ZooKeeperNode {
  readonly name: string
  readonly data: string
  /** The id of the session that owns the node; `0` for a persistent node. */
  readonly session: string
  /** The scheme of its access control list, such as `world` or `digest`. */
  readonly scheme: string
}

export interface ZooKeeperServer extends AsyncDisposable {
  /** `127.0.0.1:PORT`, which stays the same after a restart. */
  readonly address: string
  /** Returns the children of a node; none if it does not exist. */
  list(path: string): Promise<ZooKeeperNode[]>
  expire(session: string): Promise<void>
  stop(): Promise<void>
  /** Starts the server again after `stop()`. */
  start(options: { readonly keepsData: boolean }): Promise<void>
}

export function buildZooKeeper(): JavaBuild {
  const folder = join(import.meta.dirname, '../java/zookeeper')
  return buildJava(folder, zooKeeperVersion)
}

/** Sessions may last from 500 ms to one minute. Disposing of the result ends the JVM. */
export async function startZooKeeper(): Promise<ZooKeeperServer> {
  const build = buildZooKeeper()
  const home = await mkdtemp(join(tmpdir(), 'settee-zookeeper-'))
  const jvm = await startJava({
    build,
    mainClass: 'settee.interop.ZooKeeperPeer',
    logFile: join(home, 'zookeeper.log'),
    properties: { 'user.home': home, 'zookeeper.forceSync': 'no', 'zookeeper.preAllocSize': '64' },
  })
  let generation = 0
  const start = (port: number) => jvm.request('start', { port, folder: `${home}/${generation}` })
  const port = Number((await start(0))['port'])
  return {
    address: `127.0.0.1:${port}`,
    async list(path) {
      const children = Object.entries(await jvm.request('list', { path }))
      return children.map(([name, node]) => ({ name, ...(node as object) }) as ZooKeeperNode)
    },
    expire: async (session) => {
      await jvm.request('expire', { session })
    },
    stop: async () => {
      await jvm.request('stop')
    },
    async start({ keepsData }) {
      if (!keepsData) generation += 1
      await start(port)
    },
    async [Symbol.asyncDispose]() {
      await jvm.stop()
      await rm(home, { recursive: true, force: true })
    },
  }
}
