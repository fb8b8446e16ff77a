/** One run of a control plane: the real journal and replicas, started and stopped as boot does. */
import {
  createReplica,
  type ProposeOptions,
  type Replica,
  type StateMachine,
} from '@settee/journal/internal'
import { isSetteeError, sleep, type Clock } from '@settee/kit'
import type { Engine } from '../../src/core/engine.ts'
import { takeoverAddress } from '../../src/core/succession.ts'
import { findProblem } from '../../src/server/database/failure.ts'
import { SharedJournal } from '../../src/server/journal/shared-journal.ts'
import { stepHash } from './auditor.ts'
import { openEngine } from './link.ts'
import type { NodeHost } from './node-host.ts'
import type { Process } from './process.ts'
import { stepRows } from './row-commands.ts'
import { RowUser } from './row-user.ts'
import { leaseMs, streams } from './world.ts'

/** The stream that has the references to rows. */
const rowStream = 'usual'

export class Node {
  readonly id: string
  readonly host: NodeHost
  readonly process: Process
  readonly clock: Clock
  readonly journal: SharedJournal
  readonly hashes: Record<string, number> = {}
  readonly rowUser: RowUser
  /** The rows that the state refers to. */
  rows: ReadonlySet<number> = new Set()
  phase: 'starting' | 'running' | 'stopping' | 'gone' = 'starting'
  /** Calls that are not answered yet. */
  openCount = 0
  hasAcknowledged = false
  readonly #replicas: readonly Replica<number, number>[]

  constructor(process: Process, id: string) {
    const { host } = process
    const { world, auditor } = host
    const clock: Clock = {
      ...process.clock,
      after: (delayMs, run) => process.clock.after(delayMs, () => this.phase === 'gone' || run()),
    }
    this.id = id
    this.host = host
    this.process = process
    this.clock = clock
    this.journal = new SharedJournal({
      id,
      clock,
      leaseMs,
      succession: process.succession,
      secret: '',
      log: process.log,
      checkpointBytes: world.checkpointBytes,
      acceptedLoss: host.acceptedLoss,
      watermark: {
        open: () => host.testimony,
        write: (seen) => (host.testimony = seen),
        close() {},
      },
      openEngine: (user) => this.#openEngine(user),
      defer: (work) => work(),
      isBehind: () => world.nowMs < host.behindUntilMs,
      onLeaseView() {},
      onLead: () => {
        process.hasLed = true
        if (world.hasSuccession) this.#watchRequests()
        auditor.leaders.push(this)
        auditor.checkLeases()
        world.spawn(this.rowUser.run())
      },
      onEnded: (error) => this.#onEnded(error),
    })
    this.#replicas = streams.map((name) =>
      createReplica({ journal: this.journal.journal(name), machine: this.#machineOf(name), clock }),
    )
    if (world.hasSuccession && !process.hasLed) auditor.newcomers.add(id)
    this.rowUser = new RowUser(this)
    this.#start().catch((error: Error) => this.#onEnded(error))
  }

  get isLeading(): boolean {
    return this.phase !== 'gone' && this.journal.state === 'open'
  }

  get isAwake(): boolean {
    return this.phase === 'running' && !this.process.freezer.isFrozen
  }

  propose(stream: number, command: number, options: ProposeOptions = {}): void {
    const replica = this.#replicas[stream]!
    const answer = (error: Error | undefined, hash: number | undefined): void => {
      this.openCount--
      if (error !== undefined) return
      this.hasAcknowledged = true
      this.host.auditor.onAcknowledged(this, hash!)
    }
    const onApplied = (error: Error | undefined, hash: number | undefined): void => {
      if (error !== undefined || options.early !== true) return answer(error, hash)
      if (replica.isAhead) this.host.world.count('commands applied early')
      replica.whenDurable!((laterError) => {
        if (laterError !== undefined) this.host.world.count('early commands abandoned')
        answer(laterError, hash)
      }, options)
    }
    this.openCount++
    replica.propose(command, onApplied, options)
  }

  /** Resolves when a command of `row-commands.ts` is acknowledged. */
  submit(command: number): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#replicas[streams.indexOf(rowStream)]!.propose(command, (error, hash) => {
        if (error !== undefined) return reject(error)
        this.host.auditor.onAcknowledged(this, hash!)
        resolve()
      }),
    )
  }

  confirm(): void {
    const judge = this.host.auditor.onConfirm(this)
    this.openCount++
    this.journal.journal('busy').confirm((error) => {
      this.openCount--
      judge(error)
    })
  }

  /** @param downMs the time until the node restarts. */
  kill(downMs: number): void {
    this.process.hasEnded = true
    this.#end(downMs)
  }

  /** @param rejoins keeps the process, with what it knows of the database. */
  stop(downMs: number, rejoins = false): void {
    if (this.phase === 'stopping' || this.phase === 'gone') return
    const { world } = this.host
    this.phase = 'stopping'
    this.clock.after(3 * leaseMs, () => world.check(false, 'a stop ends', this.id))
    const stop = async (): Promise<void> => {
      for (const replica of this.#replicas) await replica.stop()
      await this.journal.stop()
      world.check(this.openCount === 0, 'every call is answered', this.id)
      if (rejoins) this.#end(downMs)
      else this.kill(downMs)
    }
    world.spawn(stop())
  }

  /** Some leaders take longer to finish their work than a new process waits. */
  #watchRequests(): void {
    const { world } = this.host
    if (!this.process.succession!.isRequested)
      return void this.clock.after(50, () => this.#watchRequests())
    world.count('requests to hand over')
    this.clock.after(world.chance.pick([0, 500, 10 * leaseMs]), () => this.stop(0, true))
  }

  #end(downMs: number): void {
    if (this.phase === 'gone') return
    this.phase = 'gone'
    this.host.world.note(`${this.id} is gone`)
    this.host.startAfter(downMs)
  }

  async #start(): Promise<void> {
    await this.journal.start()
    for (const replica of this.#replicas) await replica.start()
    await this.journal.join(this.process.succession ? takeoverAddress : this.id)
    this.process.hasJoined = true
    if (this.phase === 'starting') this.phase = 'running'
  }

  async #openEngine(user: 'member' | 'checkpoint'): Promise<Engine> {
    await sleep(this.host.world.chance.between(0, 30), this.clock)
    return openEngine(this.process.owner, user, this.id)
  }

  #onEnded(error: Error): void {
    const { world, auditor, database } = this.host
    const { message } = error
    world.note(`${this.id} ends: ${message}`)
    if (message.includes('was dropped')) world.count('followers overtaken by truncation')
    const loss = /accept-loss (\d+)/.exec(message)
    if (loss === null) {
      world.check(isSetteeError(error) && error.retryable, 'no error is unexpected', message)
    } else {
      auditor.onLossReported('losses reported')
      // An operator reacts more slowly than a standby is promoted.
      database.ship()
      this.host.acceptedLoss = Number(loss[1])
    }
    const isRefused = !this.process.hasJoined && (findProblem(error) ?? 'silent') !== 'silent'
    this.stop(this.phase === 'starting' || loss ? 500 : 0, loss === null && !isRefused)
  }

  #machineOf(name: string): StateMachine<number, number> {
    const { hashes } = this
    const become = (hash: number): number => {
      this.host.auditor.onState(this, hash)
      return (hashes[name] = hash)
    }
    hashes[name] = 0
    return {
      encode: (command, writer) => writer.u32(command),
      decode: (reader) => reader.u32(),
      apply: (command, index) => {
        this.rows = stepRows(this.rows, command)
        return become(stepHash(hashes[name]!, command, index))
      },
      snapshot: () => Buffer.from([hashes[name], ...(name === rowStream ? this.rows : [])].join()),
      restore: (bytes) => {
        const [hash, ...rows] = Buffer.from(bytes).toString().split(',').map(Number)
        if (name === rowStream) this.rows = new Set(rows)
        become(hash!)
      },
    }
  }
}
