/** A machine with one node. It provides the simulated ports, and restarts the node's process. */
import { isSetteeError, messageOf, type Logger } from '@settee/kit'
import { Freezer } from '../freezer.ts'
import { SimulatedProcess } from '../simulated-process.ts'
import type { RaftNode, RaftNodeOptions } from '@settee/raft'
import { Disk } from './disk.ts'
import { DriftingClock } from './drifting-clock.ts'
import { addressOf, type Network } from './network.ts'
import { electionTimeoutMs, type World } from './world.ts'

export type Crash = 'kill' | 'power loss'

export abstract class NodeHost {
  readonly name: string
  disk: Disk
  time: DriftingClock
  freezer: Freezer
  /** Whether the folder was emptied, and the node has not been started with `replace` since. */
  #isEmptied = false
  #replaces = false
  #node: Pick<RaftNode, 'close'> | undefined
  readonly #priority: number
  readonly #process: SimulatedProcess
  readonly #world: World
  readonly #network: Network

  constructor(name: string, world: World, network: Network) {
    this.name = name
    this.#world = world
    this.#network = network
    this.#priority = world.hasPriorities ? world.chance.integer(0, 2) : 0
    this.#process = new SimulatedProcess(name, world.queue)
    this.time = new DriftingClock(this.#process.clock, 0)
    this.freezer = new Freezer(this.#process.clock)
    this.disk = new Disk(world, this)
    this.#process.kill()
    world.queue.after(world.chance.between(0, 50), () => this.#start())
  }

  get isAlive(): boolean {
    return this.#process.isAlive
  }

  /** Whether the process runs and accepts calls. */
  abstract get isServing(): boolean

  /** Whether the node leads a group. */
  abstract get isLeading(): boolean

  /**
   * Runs the process. It calls `onStarted` once the node has started, and rejects if the node fails.
   * @param isCurrent whether this process is still running.
   */
  protected abstract run(options: RaftNodeOptions, isCurrent: () => boolean): Promise<void>

  /** Drops what belongs to the process that is ending. */
  protected abstract forgetProcess(): void

  /** While this is false, the machine stays off. */
  protected get mayStart(): boolean {
    return true
  }

  protected onStarted(node: Pick<RaftNode, 'close'>): void {
    this.#world.check(!this.#isEmptied, 'a node with an emptied folder is refused', this.name)
    this.#node = node
    this.disk.countRepairs()
  }

  /** Gives a stopped node an empty folder, with which it takes no member's place. */
  protected replaceDisk(): void {
    this.disk = new Disk(this.#world, this)
    this.#isEmptied = false
    this.#replaces = false
  }

  /** Runs `callback` in the current process, unless that has ended. */
  after(delayMs: number, callback: () => void): void {
    if (this.isAlive) this.freezer.clock.after(delayMs, callback)
  }

  onDiskChange(): void {
    this.mayCrash(0.004)
  }

  /** Random timing alone rarely hits a vote, a flush or the installation of a snapshot. */
  mayCrash(share: number): void {
    const { chance } = this.#world
    if (!this.#world.strikes('crashes at critical moments', share)) return
    this.after(chance.pick([0, 0, 1, 3]), () =>
      this.crash(chance.pick(['kill', 'power loss']), chance.pick([1, 20, 400])),
    )
  }

  crash(how: Crash, downMs: number): void {
    if (!this.isAlive) return
    this.#world.note(`${this.name} has a ${how}, and is down for ${Math.round(downMs)} ms`)
    this.#end(how, downMs)
  }

  stop(downMs: number): void {
    const node = this.#node
    if (node === undefined || !this.isServing) return
    this.#world.note(`${this.name} stops`)
    const { incarnation } = this.#process
    this.#node = undefined
    this.forgetProcess()
    this.#world.spawn(
      node.close().then(() => {
        if (this.#process.isIn(incarnation)) this.#end('kill', downMs)
      }),
    )
  }

  /** Without `replaces`, the node must be refused; the operator then sets the option. */
  emptyFolder(replaces: boolean): void {
    this.crash('kill', this.#world.drawDurationMs())
    this.#world.note(`${this.name} loses its folder, and ${replaces ? 'has' : 'lacks'} replace`)
    this.disk = new Disk(this.#world, this)
    this.#isEmptied = !replaces
    this.#replaces = replaces
  }

  #end(how: Crash, downMs: number): void {
    this.#process.kill()
    this.#node = undefined
    this.forgetProcess()
    this.#network.disconnect(this.name, how === 'kill' ? 0 : downMs)
    if (how === 'kill') this.disk.files.restart('kill')
    else this.disk.losePower()
    this.#world.queue.after(downMs, () => this.#start())
  }

  #start(): void {
    const world = this.#world
    if (!this.mayStart) return void world.queue.after(electionTimeoutMs / 4, () => this.#start())
    this.#process.restart()
    const { incarnation } = this.#process
    // Code of an ended process may still run in this turn of the event loop, and must set no timer.
    const { clock } = this.#process
    const after: typeof clock.after = (delayMs, callback) =>
      this.#process.isIn(incarnation) ? clock.after(delayMs, callback) : { cancel() {} }
    this.freezer = new Freezer({ ...clock, after })
    this.time = new DriftingClock(this.freezer.clock, world.chance.between(0, 1e6))
    this.disk.hasFailed = false
    world.note(`${this.name} starts`)
    const onFailure = (error: unknown): void => {
      if (this.#process.isIn(incarnation)) this.onFailure(error)
    }
    const isCurrent = (): boolean => this.#process.isIn(incarnation)
    this.run(this.#createOptions(incarnation), isCurrent).catch(onFailure)
  }

  #createOptions(incarnation: number): RaftNodeOptions {
    const [world, { name, freezer }] = [this.#world, this]
    return {
      name,
      dir: '/data',
      members: Object.fromEntries(world.founders.map((one) => [one, addressOf(one)])),
      address: addressOf(name),
      join: !world.founders.includes(name),
      replace: this.#replaces,
      priority: this.#priority,
      electionTimeoutMs,
      heartbeatMs: electionTimeoutMs / 4,
      requestTimeoutMs: 5 * electionTimeoutMs,
      maxEntryBytes: 1000,
      maxMessageBytes: 70_000,
      maxRetainedBytes: world.maxRetainedBytes,
      segmentBytes: world.segmentBytes,
      checkpointAfterBytes: world.checkpointAfterBytes,
      log: this.#createLogger(incarnation),
      clock: this.time.clock,
      random: world.chance.random,
      files: this.disk.files,
      transport: this.#network.connect(this),
      defer: (callback) => freezer.clock.after(world.chance.between(0, 0.2), callback),
    }
  }

  /** Acts as the operator when the node does not start, or stops by itself. */
  protected onFailure(error: unknown): void {
    const [world, { disk }] = [this.#world, this]
    const code = isSetteeError(error) ? error.code : ''
    world.note(`${this.name} fails with ${code}: ${messageOf(error)}`)
    // A node that all groups have removed is refused for its options instead.
    const isRefusal = code === 'SETTEE_RAFT_STATE_LOST' || code === 'SETTEE_RAFT_BAD_OPTION'
    if (isRefusal && this.#isEmptied) {
      world.count('emptied folders refused')
      this.#isEmptied = false
      this.#replaces = true
    } else if (code === 'SETTEE_RAFT_DAMAGED' && disk.hasDamagedIdentity) {
      world.count('damaged identities')
      return this.emptyFolder(true)
    } else if (disk.hasFailed) {
      world.count('exits after a disk error')
    } else if (code === 'SETTEE_RAFT_DAMAGED' && disk.damaged.size > 0) {
      world.count('exits after damage')
    } else {
      const text = error instanceof Error && code === '' ? error.stack : messageOf(error)
      world.check(false, 'a node stops only for a reason', `${this.name}: ${code} ${text}`)
    }
    this.#end('kill', world.chance.between(1, 200))
  }

  #createLogger(incarnation: number): Logger {
    const write = (message: unknown, values?: object): void => {
      if (!this.#process.isIn(incarnation)) return
      this.#world.note(`${this.name} logs: ${messageOf(message)} ${JSON.stringify(values) ?? ''}`)
    }
    const log: Logger = {
      debug: write,
      info: write,
      warn: write,
      error: write,
      component: () => log,
    }
    return log
  }
}
