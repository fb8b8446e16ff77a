/** Runs the state machine behind the journal, so that the counts survive a restart. */
import type { AppContext } from '@settee/boot/internal'
import { GreetingCounts } from '../core/greeting-counts.ts'
import { createMetrics } from '../metrics.ts'

export interface GreeterServer {
  /** The number of greetings, by user name. */
  readonly counts: ReadonlyMap<string, number>
  /** Increases whenever `counts` may have changed. */
  readonly version: number
  /** Resolves to the new count of the user, after the journal has stored the greeting. */
  recordGreeting(name: string): Promise<number>
}

export function createGreeterServer(ctx: AppContext): GreeterServer {
  const machine = new GreetingCounts()
  const replica = ctx.replicate(machine)
  const metrics = createMetrics(ctx.meter, () => machine.counts.size)
  return {
    get counts() {
      return machine.counts
    },
    get version() {
      return replica.stats().appliedIndex
    },
    async recordGreeting(name) {
      const count = await replica.proposeAsync(name)
      metrics.greetings.add()
      return count
    },
  }
}
