/** Key-value servers in this process, on loopback and on real folders. */
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import {
  connectKv,
  startKvServer,
  type KvClient,
  type KvClientOptions,
  type KvServer,
  type KvServerOptions,
} from '../../src/index.ts'

export class KvCluster {
  readonly members: Record<string, string> = {}
  readonly servers: Map<string, KvServer> = new Map()
  readonly #clients: KvClient[] = []
  #options: Partial<KvServerOptions> = {}
  #dir = ''

  static async start(
    t: TestContext,
    names: string,
    options: Partial<KvServerOptions> = {},
  ): Promise<KvCluster> {
    const cluster = new KvCluster()
    cluster.#options = options
    cluster.#dir = createTemporaryFolder(t)
    t.after(() => cluster.#close())
    for (const name of names) cluster.members[name] = `127.0.0.1:${await freePort()}`
    const started = Object.keys(cluster.members).map((name) => cluster.startNode(name))
    await Promise.all(started.map(async (server) => (await server).ready))
    return cluster
  }

  get url(): string {
    return `raft://${Object.values(this.members).join()}`
  }

  /** The path of a node's folder, or of another file of the test. */
  pathOf(name: string): string {
    return join(this.#dir, name)
  }

  /** What a recovery or restore needs to know of a node. */
  describeNode(name: string, folder: string = name): KvServerOptions {
    const { splitKeys: _splitKeys, ...options } = this.#options
    return { name, dir: this.pathOf(folder), members: this.members, ...options }
  }

  async startNode(name: string, options: Partial<KvServerOptions> = {}): Promise<KvServer> {
    const server = await startKvServer({
      name,
      dir: join(this.#dir, name),
      members: this.members,
      electionTimeoutMs: 300,
      ...this.#options,
      ...options,
    })
    this.servers.set(name, server)
    return server
  }

  async stopNode(name: string): Promise<void> {
    const server = this.servers.get(name)!
    this.servers.delete(name)
    await server.close()
  }

  findLeader(range = 0): Promise<string> {
    const leads = (server: KvServer) => server.status()[range]?.group.role === 'leader'
    return until(() => [...this.servers.values()].find(leads)?.node.name)
  }

  async restartLeader(range = 0): Promise<void> {
    const name = await this.findLeader(range)
    await this.stopNode(name)
    await this.findLeader(range)
    await (
      await this.startNode(name)
    ).ready
  }

  async connect(options: KvClientOptions = {}, url: string = this.url): Promise<KvClient> {
    this.#clients.push(await connectKv(url, { timeoutMs: 60_000, ...options }))
    return this.#clients.at(-1)!
  }

  async #close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    await Promise.all([...this.servers.values()].map((server) => server.close()))
  }
}

export function textOf(entry: { readonly value: Uint8Array } | undefined): string | undefined {
  return entry && Buffer.from(entry.value).toString()
}
