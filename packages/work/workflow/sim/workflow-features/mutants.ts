/** Planted bugs. Each name begins with the scenario that must catch the bug. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['workflow', 'durable', 'scheduler'], {
  'requests-overlap': ['runner/request-handlers', 'if (!handler.isConcurrent) this.#exclusive = call', '', { knownSeeds: [1] }],
  'requests-forget-earlier-generations': ['scheduler/src/histories/server/requests', '(await this.#searchArchive(call)) ?? this.#confirmGone()', 'this.#confirmGone()', { knownSeeds: [22] }],
  'requests-query-misses-entries': ['queries/broker', '{ ...identity, ...history }', '{ ...identity, ...history, entries: history.entries.slice(0, 5) }', { knownSeeds: [1] }],
  'scopes-compensate-in-order': ['core/compensation-plan', 'indexOf(one) - indexOf(other)', 'indexOf(other) - indexOf(one)', { knownSeeds: [2] }],
  'scopes-await-no-loser': ['core/scopes', '? this.#isIdle(branch)', '? true', { knownSeeds: [2] }],
  'scopes-ignore-pivots': ['core/scopes', 'members.has(one) && pivots.has(one.key)', 'false', { knownSeeds: [2] }],
  'limits-ignore-keys': ['scheduler/src/core/permits/limit-queue', 'key.usedCount < perKey', 'true', { knownSeeds: [17] }],
  'limits-serve-oldest-key': ['scheduler/src/core/permits/limit-queue', '(this.#turnIterator ??= this.#turns.values()).next().value', 'this.keys.values().find((one) => this.#turns.has(one))', { knownSeeds: [3] }],
  'limits-forget-starts': ['scheduler/src/core/permits/arbiter', "claim.phase === 'offered' && hasStarted && !unsent.has(claim)", 'false', { knownSeeds: [10] }],
  'limits-leader-forgets-permits': ['scheduler/src/server/permits/step-permits', "if (stored.isHeld) this.#table.move(claim, 'held')", 'if (stored.isHeld) this.#end(workflow, stored.tag)', { knownSeeds: [87] }],
  'progress-lost-in-crash': ['runner/interruptions', 'if (interrupted.length === 0) return', 'return', { knownSeeds: [4] }],
  'progress-silence-never-restarts': ['runner/step-calls', 'step.silentAtMs = clock', 'step.silentAtMs ??= clock', { knownSeeds: [4] }],
  'progress-timers-wait-for-slots': ['scheduler/src/core/dispatcher', 'this.decisionRuns.step(now, steadyMs)', '', { knownSeeds: [4] }],
  'runs-share-keys': ['runner/step-keys', 'tagPrefixOf(identity)', 'tagPrefixOf({ generation: identity.generation })', { knownSeeds: [5] }],
  'runs-request-forgotten': ['scheduler/src/histories/core/restarts', 'key), signal?.signalId ?? requestHash)', 'key), signal?.signalId)', { knownSeeds: [5] }],
  'attributes-change-not-indexed': ['scheduler/src/core/firings', "readAttributes(headers))\n  indexAttributes(state, firing, 'add')", 'readAttributes(headers))', { knownSeeds: [6] }],
  'attributes-miss-evicted': ['scheduler/src/core/attributes', 'firings.get(id) ?? stubs.get(job, id)', 'firings.get(id)', { knownSeeds: [6] }],
  'mixed-late-request-dropped': ['runner/next-run', 'if (unread.length === 0 ||', 'if (true ||', { knownSeeds: [7] }],
})
