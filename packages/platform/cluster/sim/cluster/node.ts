/** One run of a control plane: the real journal and replicas, started and stopped as boot does. */
import {
  createReplica,
  type ProposeOptions,
  type Replica,
  type StateMachine,
} from '@settee/journal/internal'
import { isSetteeError, messageOf, processLogger, sleep, type Clock } from '@settee/kit'
import { Freezer } from '@settee/sim/freezer'
import type { Engine } from '../../src/core/engine.ts'
import { engineOver } from '../../test/support/core/tables.ts'
import { SharedJournal } from '../../src/server/journal/shared-journal.ts'
import { stepHash } from './auditor.ts'
import { Link } from './link.ts'
import type { NodeHost } from './node-host.ts'
import { leaseMs, streams } from './world.ts'

/** The fraction by which a clock may run fast or slow. */
const maxDrift = 0.08

export class Node {
  readonly id: string
  readonly host: NodeHost
  readonly freezer: Freezer
  readonly clock: Clock
  readonly journal: SharedJournal
  readonly hashes: Record<string, number> = {}
  phase: 'starting' | 'running' | 'stopping' | 'gone' = 'starting'
  /** Calls that are not answered yet. */
  openCount = 0
  hasAcknowledged = false
  readonly #replicas: readonly Replica<number, number>[]

  constructor(host: NodeHost, id: string) {
    const { world, auditor } = host
    const originMs = world.chance.pick([0, 1e9]) - world.nowMs
    const rate = 1 + world.chance.between(-maxDrift, maxDrift)
    this.id = id
    this.host = host
    this.freezer = new Freezer({
      now: () => NaN,
      monotonic: () => (originMs + world.nowMs) * rate,
      // As with setTimeout, no timer is shorter than 1 ms.
      after: (delayMs, run) =>
        world.queue.after(Math.max(delayMs, 1) / rate, () => this.phase === 'gone' || run()),
    })
    const clock = (this.clock = this.freezer.clock)
    const logLine = (logged: unknown): void => world.note(`${id}: ${messageOf(logged)}`)
    this.journal = new SharedJournal({
      id,
      clock,
      leaseMs,
      secret: '',
      log: { ...processLogger, info: logLine, warn: logLine },
      checkpointBytes: world.checkpointBytes,
      acceptedLoss: host.acceptedLoss,
      watermark: {
        open: () => host.testimony,
        write: (seen) => (host.testimony = seen),
        close() {},
      },
      openEngine: () => this.#openEngine(),
      defer: (work) => work(),
      isBehind: () => world.nowMs < host.behindUntilMs,
      onLeaseView() {},
      onLead: () => {
        auditor.leaders.push(this)
        auditor.checkLeases()
      },
      onEnded: (error) => this.#onEnded(error),
    })
    this.#replicas = streams.map((name) =>
      createReplica({ journal: this.journal.journal(name), machine: this.#machineOf(name), clock }),
    )
    this.#start().catch((error: Error) => this.#onEnded(error))
  }

  get isLeading(): boolean {
    return this.phase !== 'gone' && this.journal.state === 'open'
  }

  get isAwake(): boolean {
    return this.phase === 'running' && !this.freezer.isFrozen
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
    if (this.phase === 'gone') return
    this.phase = 'gone'
    this.host.world.note(`${this.id} is gone`)
    this.host.startAfter(downMs)
  }

  stop(downMs: number): void {
    if (this.phase === 'stopping') return
    const { world } = this.host
    this.phase = 'stopping'
    this.clock.after(3 * leaseMs, () => world.check(false, 'a stop ends', this.id))
    const stop = async (): Promise<void> => {
      for (const replica of this.#replicas) await replica.stop()
      await this.journal.stop()
      world.check(this.openCount === 0, 'every call is answered', this.id)
      this.kill(downMs)
    }
    world.spawn(stop())
  }

  async #start(): Promise<void> {
    await this.journal.start()
    for (const replica of this.#replicas) await replica.start()
    await this.journal.join(this.id)
    if (this.phase === 'starting') this.phase = 'running'
  }

  async #openEngine(): Promise<Engine> {
    await sleep(this.host.world.chance.between(0, 30), this.clock)
    return engineOver(new Link(this))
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
    this.stop(this.phase === 'starting' || loss ? 500 : 0)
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
      apply: (command, index) => become(stepHash(hashes[name]!, command, index)),
      snapshot: () => Buffer.from(String(hashes[name])),
      restore: (bytes) => void become(Number(Buffer.from(bytes).toString())),
    }
  }
}
