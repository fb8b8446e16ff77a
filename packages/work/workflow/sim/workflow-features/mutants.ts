/** Planted bugs. Each name begins with the scenario that must catch the bug. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['workflow', 'durable', 'scheduler'], {
  'requests-overlap': ['runner/request-handlers', 'if (!handler.isConcurrent) this.#exclusive = call', ''],
  'requests-forget-earlier-generations': ['scheduler/src/server/long-requests', '(await this.#searchArchive(call)) ?? this.#confirmGone()', 'this.#confirmGone()'],
  'requests-query-misses-entries': ['queries/broker', '{ ...identity, ...history }', '{ ...identity, ...history, entries: history.entries.slice(0, 5) }'],
  'scopes-compensate-in-order': ['core/scopes', 'one.entryIndex - other.entryIndex', 'other.entryIndex - one.entryIndex'],
  'scopes-await-no-loser': ['core/scopes', '? this.#isIdle(branch)', '? true'],
  'scopes-ignore-pivots': ['core/scopes', 'members.has(one) && pivots.has(one.key)', 'false'],
  'limits-ignore-keys': ['scheduler/src/core/permits/limit-queue', 'key.usedCount < perKey', 'true'],
  'limits-serve-oldest-key': ['scheduler/src/core/permits/limit-queue', 'for (const key of this.#turns)', 'for (const key of this.keys.values())'],
  'limits-forget-starts': ['scheduler/src/core/permits/arbiter', 'if (mayHaveStarted && !unsent.has(claim)) queue.countStart(nowMs)', ''],
  'limits-leader-forgets-permits': ['scheduler/src/server/permits/step-permits', "if (stored.isHeld) this.#table.move(claim, 'held')", 'if (stored.isHeld) this.#end(workflow, stored.tag)'],
  'progress-lost-in-crash': ['runner/interruptions', 'if (interrupted.length === 0) return', 'return'],
  'progress-silence-never-restarts': ['runner/step-calls', 'step.silentAtMs = clock', 'step.silentAtMs ??= clock'],
  'progress-timers-wait-for-slots': ['scheduler/src/core/dispatcher', 'this.decisionRuns.step(now, steadyMs)', ''],
  'runs-share-keys': ['runner/step-keys', 'tagPrefixOf(identity)', 'tagPrefixOf({ generation: identity.generation })'],
  'runs-repeat-restarts': ['scheduler/src/core/restarts', 'if (requestHash === undefined) return false', 'if (signal === undefined) return false'],
  'attributes-change-not-indexed': ['scheduler/src/core/firings', "readAttributes(headers))\n  indexAttributes(state, firing, 'add')", 'readAttributes(headers))'],
  'attributes-miss-evicted': ['scheduler/src/core/attributes', 'firings.get(id) ?? stubs.get(job, id)', 'firings.get(id)'],
  'mixed-late-request-dropped': ['runner/next-run', 'if (unread.length === 0 ||', 'if (true ||'],
})
