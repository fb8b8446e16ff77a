/** The checks that a run has not started, and the choice of the next step. */
import type { Durations } from '../testing/schedule.ts'
import { expectSeconds, queues, type Check, type Queue } from './check.ts'
import { groupByProcess } from './shards.ts'
import type { Step } from './steps.ts'

export interface PendingOptions {
  readonly durations: Durations
  readonly readText: (file: string) => string
}

export class PendingChecks {
  #checks: readonly Check[]
  readonly #options: PendingOptions

  constructor(checks: readonly Check[], options: PendingOptions) {
    const secondsOf = (check: Check): number => expectSeconds(check, options.durations)
    this.#checks = checks.toSorted((a, b) => secondsOf(b) - secondsOf(a))
    this.#options = options
  }

  /** Removes and returns the longest step of `queue` that is expected to end within `seconds`. */
  take(queue: Queue, seconds: number): Step | undefined {
    const ofQueue = this.#checks.filter((check) => check.queue === queue)
    for (const [name, ofStep] of Map.groupBy(ofQueue, ({ step }) => step)) {
      const taken = new Set(this.#fit(ofStep, queues[queue].lanes, seconds))
      if (taken.size === 0) continue
      this.#checks = this.#checks.filter((check) => !taken.has(check))
      return { name, command: ofStep[0]!.command, checks: [...taken] }
    }
    return undefined
  }

  /** Deals the step's processes to the lanes as the test runner will, and omits those that overrun. */
  #fit(ofStep: readonly Check[], laneCount: number, seconds: number): Check[] {
    const { durations, readText } = this.#options
    const byName = ofStep.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    const lanes = new Array<number>(laneCount).fill(0)
    return groupByProcess(byName, durations, readText).flatMap((group) => {
      const lane = lanes.indexOf(Math.min(...lanes))
      const needed = group.reduce((sum, check) => sum + expectSeconds(check, durations), 0)
      if (lanes[lane]! + needed > seconds) return []
      lanes[lane]! += needed
      return group
    })
  }
}
