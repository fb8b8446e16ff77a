/** Three nodes over one journal, each of which can be replaced by the code of another checkout. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import {
  createApi,
  eventually,
  startControlPlane,
  type Api,
  type ControlPlane,
} from '../processes.ts'

interface NodeRow {
  readonly address: string
  readonly role: string
  readonly version: string
  readonly problem: string
}

export interface ClusterNode {
  readonly args: readonly string[]
  /** The address at which the other nodes reach it. */
  readonly address: string
  server: ControlPlane
}

const nodeNames = ['a', 'b', 'c']

export async function createRaftUrl(): Promise<string> {
  const members: string[] = []
  for (const name of nodeNames) members.push(`${name}=127.0.0.1:${await freePort()}`)
  return `raft://${members.join()}`
}

export class Nodes implements AsyncDisposable {
  readonly all: ClusterNode[] = []
  readonly #flags: readonly string[]

  /** @param flags further settings of every node. */
  constructor(flags: readonly string[] = []) {
    this.#flags = flags
  }

  get urls(): string {
    return this.all.map(({ server }) => server.url).join(',')
  }

  get api(): Api {
    return createApi(this.all[0]!.server.url)
  }

  /** Starts the nodes together, because the founders of a Raft group wait for each other. */
  async start(root: string, folder: string, journalUrl: string): Promise<void> {
    const starts = await Promise.allSettled(
      nodeNames.map((name) => this.#add(root, folder, journalUrl, name)),
    )
    for (const start of starts) if (start.status === 'rejected') throw start.reason
  }

  async #add(root: string, folder: string, journalUrl: string, nodeName: string): Promise<void> {
    const port = await freePort()
    const args = [
      'server',
      `--data=${join(folder, nodeName)}`,
      `--journal=${journalUrl}`,
      ...(journalUrl.startsWith('raft:') ? [`--cluster.name=${nodeName}`] : []),
      `--cluster.port=${port}`,
      // Each release must also read the checkpoints of the other, not only its records.
      '--cluster.checkpoint-size=64KiB',
      // On a busy machine, a shorter lease would move the lead when the test does not expect it.
      '--cluster.lease=10s',
      '--mq.min-free=64MiB',
      ...this.#flags,
    ]
    for (const name of ['http', 'tx', 'registry', 'observe'])
      args.push(`--${name}.port=${await freePort()}`)
    this.all.push({
      args,
      address: `127.0.0.1:${port}`,
      server: await startNode(args, root),
    })
  }

  /** Stops a node as a service manager does, and starts the code of `root` on its folder. */
  async replace(node: ClusterNode, root: string): Promise<void> {
    assert.equal(await node.server.stop('SIGTERM'), 0, node.server.output())
    node.server = await startNode(node.args, root)
  }

  /**
   * Waits for what the manual asks before each step: three nodes without a problem and three
   * complete replicas of the queue. Resolves with the leader, and the versions with its own first.
   */
  async waitUntilHealthy(): Promise<{ leader: ClusterNode; versions: string[] }> {
    return eventually(async () => {
      for (const { server } of this.all) assert.ok(server.isRunning(), server.output())
      const { nodes } = await this.api<{ nodes: NodeRow[] }>('GET /cluster/nodes')
      const rows = nodes.toSorted(
        (a, b) => b.role.localeCompare(a.role) || a.version.localeCompare(b.version),
      )
      assert.deepEqual(
        rows.map(({ role, problem }) => role + problem),
        ['leader', 'follower', 'follower'],
      )
      const replicas = await this.api<{ state: string }[]>('GET /mq/replicas')
      assert.deepEqual(
        replicas.map(({ state }) => state),
        ['complete', 'complete', 'complete'],
      )
      const leader = this.all.find(({ address }) => address === rows[0]!.address)!
      return { leader, versions: rows.map(({ version }) => version) }
    })
  }

  /**
   * A leader cannot choose its successor. So the third node is stopped for the time of the
   * handover, and then starts again with the code of `thirdRoot`.
   */
  async moveLeadTo(successor: ClusterNode, thirdRoot: string): Promise<void> {
    const { leader } = await this.waitUntilHealthy()
    const third = this.all.find((node) => node !== leader && node !== successor)!
    assert.equal(await third.server.stop('SIGTERM'), 0, third.server.output())
    const api = createApi(successor.server.url)
    await eventually(async () => {
      const { nodes } = await api<{ nodes: NodeRow[] }>('GET /cluster/nodes')
      const address = nodes.find(({ role }) => role === 'leader')?.address
      if (address === leader.address) await api('POST /cluster/step-down', { by: 'test', address })
      assert.equal(address, successor.address)
    })
    third.server = await startNode(third.args, thirdRoot)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ server }) => server.stop('SIGKILL')))
  }
}

/** On a busy machine the database may miss a node's time limit. A service manager restarts it then. */
async function startNode(args: readonly string[], root: string): Promise<ControlPlane> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await startControlPlane(args, { root })
    } catch (error) {
      if (attempt === 5 || !String(error).includes('cannot be used: no answer within')) throw error
    }
  }
}
