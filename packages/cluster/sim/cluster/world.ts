/** What a seed draws before anything runs. */
import { SeededWorld } from '@settee/sim/seeded-world'

// prettier-ignore
const faults = [
  'kills', 'stops', 'pauses', 'partitions', 'slow nodes', 'wrong guesses', 'nodes behind', 'failovers',
  'absent standbys', 'lost statements', 'late statements', 'lost answers', 'commits without standby',
] as const

export const leaseMs = 1500
/** Of a statement, as in `line.ts`. */
export const timeoutMs = 5000
export const streams = ['busy', 'usual', 'quiet'] as const
const stormMs = 12_000

export class World extends SeededWorld<(typeof faults)[number]> {
  /** Whether commits wait for the standby. */
  readonly isSynchronous = this.chance.happens(0.6)
  readonly checkpointBytes = this.chance.pick([100, 600, 2500])
  /** Until then the database, or a guess, may cost a leader its place. */
  troubledUntilMs = 0

  constructor(seed: number) {
    super(seed, 'cluster', faults, stormMs)
  }

  tell(text: string): void {
    this.trace.add('', text)
  }

  trouble(forMs: number): void {
    this.troubledUntilMs = Math.max(this.troubledUntilMs, this.nowMs + forMs)
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.queue.after(durationMs, resolve))
  }
}
