/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['workflow', 'durable', 'scheduler'], {
  'called-before-saved': ['durable/src/runner/run-loop', "if (action === 'save') await store.save()\n      engine.startCalls()", "engine.startCalls()\nif (action === 'save') await store.save()"],
  'recorded-step-runs-again': ['workflow/src/core/steps', 'else if (hasSucceeded(outcome)) this.#end', 'else if (hasSucceeded(outcome) && operation.attempts.length === 2) this.#ready.set(key, operation)\nelse if (hasSucceeded(outcome)) this.#end'],
  'lost-attempt-had-no-effect': ['workflow/src/core/steps', "{ status: 'unknown', error: lostAttemptMessage, retryMs: 0 }", "{ status: 'failed', error: 'the process ended' }"],
  'error-before-compensation': ['workflow/src/core/steps', 'else if (!this.needsCompensation(operation)) this.#end', 'else if (true) this.#end'],
  'compensates-in-order': ['workflow/src/core/decider', 'one.entryIndex - other.entryIndex', 'other.entryIndex - one.entryIndex'],
  'cancel-passes-pivot': ['workflow/src/core/actions', 'if (!isDenied) return', 'if (false) return', { knownSeeds: [35] }],
  'children-not-cancelled': ['workflow/src/core/history', "if (kind === 'sleep' || kind === 'wait') this.open", "if (kind !== 'step') this.open", { knownSeeds: [13] }],
  'race-loser-takes-event': ['workflow/src/core/mailbox', ' && !this.#host.isDormant(wait)', ''],
  'timer-overtakes-event': ['workflow/src/core/decider', ' && this.wakeAt < (signalAt ?? Infinity)', '', { knownSeeds: [29] }],
  'timer-fires-early': ['workflow/src/core/decider', 'this.wakeAt <= confirmedAt &&', 'this.wakeAt <= confirmedAt + 300 &&'],
  'retry-keeps-undone-key': ['workflow/src/core/operation', '? round + 1 : round', '? round : round'],
  'retry-loses-events': ['workflow/src/core/history', 'this.processed.delete(operation.end.signal)', '{}'],
  'generations-share-keys': ['workflow/src/runner/step-keys', '/${generation}/`', '/0/`'],
  'misfit-is-recorded': ['workflow/src/runner/instance', 'this.#replay.mismatch === undefined && this.history.close === undefined', 'this.history.close === undefined'],
  'patch-applies-in-replay': ['workflow/src/runner/flow', 'execution.patches.set(name, !execution.isReplaying)', 'execution.patches.set(name, true)', { knownSeeds: [20] }],
  'cache-misses-entries': ['workflow/src/runner/instance-cache', 'instance.load(tail.entries.slice(expected.length))', 'instance.load([])'],
  'cancellation-not-reported': ['workflow/src/core/decider', "if (cancellation !== undefined) return 'cancelled'", ''],
  'continue-drops-events': ['scheduler/src/core/long-append', 'carried.concat(signalsFrom(memory, carryFrom))', '[...carried]', { knownSeeds: [11] }],
  'refused-signal-counts-as-sent': ['scheduler/src/core/long-signals', "posted === 'stored' || posted === 'duplicate' ?", 'true ?'],
  'generation-forgets-parent': ['scheduler/src/core/long-append', '    parent,\n    replyTag,\n', '    parent,\n', { knownSeeds: [11] }],
  'generation-forgets-signal-ids': ['scheduler/src/core/long-append', 'signalIds.slice(-keptSignalIds) : signalIds,', 'signalIds.slice(-keptSignalIds) : [],', { knownSeeds: [26] }],
  'eviction-drops-replies': ['scheduler/src/core/eviction/transitions', 'else if (!isCancelled) addSignal', 'else if (false) addSignal'],
  'evicted-without-row': ['scheduler/src/server/eviction/evictor', "await failures.watch('write', store.put(rows))", "void failures.watch('write', store.put(rows)).catch(() => {})", { knownSeeds: [52] }],
  'eviction-forgets-signal-ids': ['scheduler/src/core/eviction/head', '[] : [...memory.signalIds]', '[] : []'],
})
