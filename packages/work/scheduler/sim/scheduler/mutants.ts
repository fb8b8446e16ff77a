/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import {
  defineBugs,
  importSimulation,
  type PlantedBug,
  type SimulateSeed,
} from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['scheduler'], {
  'sent-before-durable': ['server/worker-registry', 'if (run.token !== token) continue', 'if (run.attempts.length === 0) continue'],
  'answered-before-durable': ['server/worker-registry', 'if (outcomes.length > 0) await writer.durable(', 'void ('],
  'lingering-end-answered': ['server/journal-writer', 'batch.batchWaiters.push({ resolve, reject })', 'if (batch.isUrgent) batch.batchWaiters.push({ resolve, reject }); else resolve(0)'],
  'placeholder-is-sent': ['server/worker-registry', 'if (run.token !== token) continue', 'if (run.token === 0 && run.attempt === 0 && !held.has(token)) starts.push({ token, job: run.firing.job.name } as Start); if (run.token !== token) continue'],
  'forecast-always-certain': ['core/forecast', 'return this.#uncertainCount === 0', 'return true'],
  'forecast-replaces': ['core/forecast', "overlap === 'beside' && ", ''],
  'reserved-despite-pause': ['core/dispatcher', "(job.isPaused && cause !== 'person') || waitsForTurn", 'waitsForTurn'],
  'reserved-beyond-limit': ['core/dispatcher', '|| isLimited ||', '||', { knownSeeds: [11] }],
  'foreign-answers-count': ['server/worker-registry', 'const run = runs?.get(token)', 'const run = [...this.#scheduler.state.leases.leased].find((one) => one.token === token)'],
  'dead-too-soon': ['server/worker-registry', 'member.leftMs -= elapsedMs', 'member.leftMs -= 1.2 * elapsedMs'],
  'no-backoff': ['server/worker-registry', 'backoffMs(run.attempt,', 'backoffMs(1,'],
  'full-disk-drops-decisions': ['server/journal-writer', 'batch.commandWaiters[i] === undefined', 'false'],
  'oldest-code-holds': ['server/catalog', 'other.startedMs - one.startedMs', 'one.startedMs - other.startedMs'],
  'edit-forgets-owed-times': ['core/reschedule', 'if (firstAt > now) return {', 'if (firstAt > 0) return {'],
  'deployment-loses-owed-time': ['core/reschedule', 'fireDueTimes(change, firstAt) ?? missDueTimes(change, firstAt)', '{ fires: [], cursor: firstAt - 1 }', { knownSeeds: [13] }],
  'frequent-job-is-held': ['core/reschedule', 'periodMs >= minPeriodMs && periodMs < Infinity', 'periodMs < Infinity', { knownSeeds: [74] }],
  'missed-time-unreported': ['server/missed-times', 'if (isMissedByChange(firing)) this', 'if (false) this', { knownSeeds: [25] }],
  'suspects-run-together': ['core/suspects', "this.size === 0 && isolation === 'none'", 'true'],
  'edit-fires-again': ['core/apply', 'Math.max(cursor, job.firedAt)', 'cursor'],
  'repeated-call-fires': ['core/apply', 'idOfFamilyCall(state, job, name, key) ?? ', ''],
  'release-counts': ['core/apply', "released: 'release'", "released: 'retry'", { knownSeeds: [14] }],
  'all-catches-up-last': ['core/catch-up', "policy.catchUp === 'all' ? dueAt", 'false ? dueAt', { knownSeeds: [17] }],
  'queue-overlaps': ['core/firings', 'activeCount === 0', 'activeCount <= 1'],
  'step-after-one-shard': ['core/firings', 'runs.every(hasSucceeded)', 'runs.some(hasSucceeded)'],
  'delay-from-start': ['core/firings', 'job.cursor = Math.max(job.cursor, state.at)', ''],
  'group-one-more': ['core/dispatcher', '>= groupConcurrency', '> groupConcurrency'],
  'job-one-more': ['core/dispatcher', '|| limiter.passedCount < job', '|| limiter.passedCount <= job'],
  'limiters-leak': ['core/dispatcher', 'limiter.passedCount === 0', 'false'],
  'lowest-first': ['core/dispatcher', 'other.priority - one.priority', 'one.priority - other.priority'],
  'any-zone': ['core/roster', 'zone === profile.zone', 'true'],
  'snapshot-forgets-token': ['core/snapshot', 'state.leases.lastToken = body.lastToken', ''],
  'no-daylight-saving': ['core/time/next-times', '? everyOccurrence : firstOccurrence', '? everyOccurrence : everyOccurrence'],
})

/** @param name the bug to plant; undefined loads the unchanged code. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation(import.meta.resolve('./simulate.ts'), mutants, name)
}
