/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['saga', 'durable', 'scheduler'], {
  'no-record-no-compensation': ['durable/src/steps/running-step', "if (decision !== 'ask') return decision", "return 'skip'", { knownSeeds: [2] }],
  'doubt-trusts-new-barrier': ['durable/src/core/unrecorded', 'release !== undefined &&', 'false &&', { knownSeeds: [40] }],
  'declared-error-retried-at-pivot': ['durable/src/core/step-failure', "return { status: 'unknown', error, isHopeless: true }", "return { status: 'unknown', error }", { knownSeeds: [46] }],
  'listed-error-not-refused': ['durable/src/core/step-failure', 'isRefusal(thrown, refusesOn))', 'isRefusal(thrown, []))'],
  'cancel-passes-pivot': ['saga/src/core/engine', 'pass.engineInput.sagaLog.finalKey(true)', 'undefined'],
  'late-event-dropped': ['saga/src/core/events', 'events.length === 0', 'true'],
  'step-before-grant': ['durable/src/runner/attempt-channel', 'const at = await this.attempt.eager!.propose(checkpoint)', 'void this.attempt.eager!.propose(checkpoint); const at = this.now'],
  'declined-start-goes-on': ['durable/src/runner/attempt-channel', 'this.attempt.stopReason !== undefined) return false', 'this.attempt.stopReason !== undefined) return true'],
  'retry-gets-no-grant': ['scheduler/src/server/eager-starts', " || verdict === 'duplicate'", ''],
  'poll-restarts-eager-run': ['scheduler/src/client/eager-run', 'if (isOwn) this', 'if (false) this', { knownSeeds: [22] }],
  'ends-over-unseen-signal': ['scheduler/src/server/durables', 'return hasUnseen ?', 'return false ?', { knownSeeds: [31] }],
})
