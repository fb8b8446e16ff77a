/** What all parts of one seed share: time, chance, its faults, and what was met. */
import { createChance, type Chance } from '@settee/sim/chance'
import { EventQueue } from '@settee/sim/event-queue'
import { Trace } from '@settee/sim/trace'

/** Each is in half of the seeds. */
const faults = [
  'power losses',
  'kills',
  'stops',
  'failed flushes',
  'failed reads',
  'slow disks',
  'full disks',
  'clock jumps',
  'lost answers',
  'slow consumers',
  'dying consumers',
  'lies',
] as const

export type Fault = (typeof faults)[number]

export interface Violation {
  readonly invariant: string
  readonly text: string
}

/** After so many ms no fault begins any more. */
const stormMs = 12_000

export class World {
  readonly queue = new EventQueue({ hasImmediates: true })
  readonly trace = new Trace(this.queue)
  readonly chance: Chance
  readonly faults: ReadonlySet<Fault>
  readonly counts: Record<string, number> = {}
  violation: Violation | undefined

  constructor(seed: number) {
    this.chance = createChance(seed, 'mq')
    this.faults = new Set(faults.filter(() => this.chance.happens(0.5)))
  }

  get nowMs(): number {
    return this.queue.nowMs
  }

  get isCalm(): boolean {
    return this.nowMs >= stormMs
  }

  /** Whether it happens now: in a `share` of the cases, if this seed has it. */
  strikes(fault: Fault, share: number): boolean {
    if (this.isCalm || !this.faults.has(fault) || !this.chance.happens(share)) return false
    this.count(fault)
    return true
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  /** @param subject what it is about, and the text of the violation; the first one counts. */
  check(holds: boolean, invariant: string, subject: string): void {
    if (!holds) this.violation ??= { invariant, text: subject }
  }

  /** For any time up to `maxMs`. */
  pause(maxMs: number): Promise<void> {
    return new Promise((resolve) => this.queue.after(this.chance.between(0, maxMs), resolve))
  }

  /** Lets `work` go on beside the caller. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: Error) => this.check(false, 'no error is unexpected', String(error.stack)))
  }
}
