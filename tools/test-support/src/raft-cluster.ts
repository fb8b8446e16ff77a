/**
 * Runs several Raft nodes in one process: on loopback with temporary folders, or on a simulated network
 * and simulated disks, with a clock that advances in each turn of the event loop.
 */
import { rm } from 'node:fs/promises'
import path from 'node:path'
import type { TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createSimulatedFiles, type SimulatedFiles } from '@settee/journal/testing'
import { createManualClock, createSeededRandom, messageOf, systemClock } from '@settee/kit'
import type { Clock, Logger } from '@settee/kit'
import { startRaftNode, type RaftGroup, type RaftNode, type RaftNodeOptions } from '@settee/raft'
import { createMemoryNetwork, type MemoryNetwork } from '@settee/raft/testing'
import { untilWith, type until } from './until.ts'
import { createTemporaryFolder } from './folder.ts'

export interface TestClusterOptions {
  /** The founders. Default: a, b and c. */
  readonly names?: readonly string[]
  /** Default `memory`. */
  readonly network?: 'memory' | 'tcp'
  /** Options for every node. */
  readonly node?: Partial<RaftNodeOptions>
}

export class TestCluster {
  /** The founders' addresses by name. */
  readonly members: Record<string, string> = {}
  /** The running nodes. */
  readonly nodes: Map<string, RaftNode> = new Map()
  /** What the nodes have logged, as `NAME LEVEL: MESSAGE`. */
  readonly logs: string[] = []
  readonly clock: Clock
  /** Only for `network: 'memory'`, as is `diskOf`. */
  readonly network: MemoryNetwork
  readonly #options: TestClusterOptions
  readonly #random = createSeededRandom(1)
  readonly #addresses = new Map<string, string>()
  readonly #disks = new Map<string, SimulatedFiles>()
  readonly #starts: Promise<unknown>[] = []
  readonly #abort = new AbortController()
  readonly #root: string | undefined
  #ticker: NodeJS.Immediate | undefined

  /** Creates a cluster without starting its nodes. It is closed after the test. */
  static async create(t: TestContext, options: TestClusterOptions = {}): Promise<TestCluster> {
    const isReal = options.network === 'tcp'
    const root = isReal ? createTemporaryFolder(t) : undefined
    const cluster = new TestCluster(options, root)
    t.after(() => cluster.close())
    for (const name of options.names ?? ['a', 'b', 'c']) {
      cluster.members[name] = await cluster.addressOf(name)
    }
    return cluster
  }

  private constructor(options: TestClusterOptions, root: string | undefined) {
    const manual = createManualClock()
    const tick = (): void => {
      manual.advance(2)
      this.#ticker = setImmediate(tick)
    }
    if (root === undefined) tick()
    this.#options = options
    this.#root = root
    this.clock = root === undefined ? manual : systemClock
    this.network = createMemoryNetwork({ clock: this.clock, random: this.#random })
  }

  async addressOf(name: string): Promise<string> {
    if (!this.#addresses.has(name)) {
      const isReal = this.#root !== undefined
      this.#addresses.set(name, isReal ? `127.0.0.1:${await freePort()}` : `${name}:1`)
    }
    return this.#addresses.get(name)!
  }

  diskOf(name: string): SimulatedFiles {
    if (!this.#disks.has(name)) {
      const disk = createSimulatedFiles(this.#random)
      disk.wait = () => Promise.resolve()
      this.#disks.set(name, disk)
    }
    return this.#disks.get(name)!
  }

  /** Starts the founders. */
  startAll(): Promise<RaftNode[]> {
    return Promise.all(Object.keys(this.members).map((name) => this.start(name)))
  }

  /** `key` selects the folder and the address. It is also the default name. */
  start(key: string, overrides: Partial<RaftNodeOptions> = {}): Promise<RaftNode> {
    const starting = this.#start(key, overrides)
    this.#starts.push(starting)
    return starting
  }

  async stop(key: string): Promise<void> {
    const node = this.nodes.get(key)
    this.nodes.delete(key)
    await node?.close()
  }

  /** Stops a node, and empties its folder. */
  async wipe(key: string): Promise<void> {
    await this.stop(key)
    this.#disks.delete(key)
    if (this.#root === undefined) return
    await rm(path.join(this.#root, key), { recursive: true, force: true })
  }

  /** Waits for the next or an earlier log line that matches. */
  logged(pattern: RegExp): Promise<string> {
    return eventually(() => this.logs.find((line) => pattern.test(line)))
  }

  async close(): Promise<void> {
    this.#abort.abort()
    await Promise.allSettled(this.#starts)
    await Promise.all([...this.nodes.keys()].map((key) => this.stop(key)))
    clearImmediate(this.#ticker)
  }

  async #start(key: string, overrides: Partial<RaftNodeOptions>): Promise<RaftNode> {
    const isReal = this.#root !== undefined
    const options = {
      name: key,
      dir: path.join(this.#root ?? '/data', key),
      members: this.members,
      address: await this.addressOf(key),
      electionTimeoutMs: isReal ? 500 : 200,
      requestTimeoutMs: 30_000,
      log: this.createLogger(key),
      signal: this.#abort.signal,
      ...(!isReal && { segmentBytes: 64 * 1024, maxEntryBytes: 16 * 1024 }),
      ...this.#options.node,
      ...overrides,
    }
    const { address, token, electionTimeoutMs: silenceMs } = options
    const ports = !isReal && {
      clock: this.clock,
      random: this.#random,
      files: this.diskOf(key),
      transport: this.network.createTransport({ address, token, silenceMs }),
    }
    const node = await startRaftNode({ ...ports, ...options })
    this.nodes.set(key, node)
    return node
  }

  createLogger(key: string): Logger {
    const at = (level: string) => (logged: unknown) =>
      void this.logs.push(`${key} ${level}: ${messageOf(logged)}`)
    const levels = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
    const logger: Logger = { ...levels, component: () => logger }
    return logger
  }
}

/** Like `until`, but checks in each turn, so that little simulated time passes in between. */
export const eventually: typeof until = untilWith({ intervalMs: 0, timeoutMs: 30_000 })

/** Waits until one of the groups leads. */
export function findLeader<Group extends Pick<RaftGroup<never, unknown>, 'isLeader'>>(
  groups: Iterable<Group>,
): Promise<Group> {
  const all = [...groups]
  return eventually(() => all.find((group) => group.isLeader))
}
