/** The random parameters that a seed chooses before the run starts. */
import { SeededWorld } from '@settee/sim/seeded-world'

// prettier-ignore
const faults = [
  'kills', 'stops', 'pauses', 'partitions', 'slow nodes', 'wrong guesses', 'nodes behind', 'failovers',
  'absent standbys', 'lost statements', 'late statements', 'lost answers', 'commits without standby',
  'restarts',
] as const

export const leaseMs = 1500
/** The timeout of a statement, as in `owner.ts`. */
export const timeoutMs = 5000
export const streams = ['busy', 'usual', 'quiet'] as const
export const takeoverLimitMs = 2 * leaseMs
export const journalName = 'main'
const stormMs = 12_000

export class World extends SeededWorld<(typeof faults)[number]> {
  /** Whether commits wait for the standby. */
  readonly isSynchronous = this.chance.happens(0.6)
  readonly checkpointBytes = this.chance.pick([100, 600, 2500])
  /** Whether each new process takes over, as with `--embedded.instances takeover`. */
  readonly hasSuccession: boolean
  /** Until this time, the database or a wrong suspicion may depose a leader. */
  disruptedUntilMs = 0
  /** Until this time, the leader gets no work. */
  idleUntilMs = 0

  constructor(seed: number) {
    super(seed, 'cluster', faults, stormMs)
    this.hasSuccession = seed % 10 === 9
  }

  note(text: string): void {
    this.trace.add('', text)
  }

  disrupt(forMs: number): void {
    this.disruptedUntilMs = Math.max(this.disruptedUntilMs, this.nowMs + forMs)
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.queue.after(durationMs, resolve))
  }
}
