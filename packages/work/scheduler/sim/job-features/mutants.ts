/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['scheduler'], {
  'debounce-keeps-payload': ['scheduler/src/core/keyed-calls', '    replaceContent(state, firing, content)\n', ''],
  'debounce-without-end': ['scheduler/src/core/keyed-calls', 'Math.min(at, holder.latestAt)', 'at'],
  'joined-id-forgotten': ['scheduler/src/core/keyed-calls', '  state.recentCalls.set(name, holder.firing)\n', ''],
  'start-keeps-key': ['scheduler/src/core/apply', "holder.phase = 'started'", ';'],
  'snapshot-forgets-keys': ['scheduler/src/core/snapshot-sections', '  keys: keySection,\n', ''],
  'keys-stay-spread': ['scheduler/src/server/keyed-enqueues', 'state.partition !== undefined && (job', 'false && (job'],
  'schedule-overlaps': ['scheduler/src/core/catch-up', 'hasUnfinishedFiring || ', ''],
  'no-failure-call': ['scheduler/src/core/firings', 'firing.job.policy.hasOnFailure && ', 'false && '],
  'unreadable-stays-held': ['scheduler/src/core/stuck-firings', '.filter((run) => !this.holdBack(run))', '.slice(0, 0)'],
  'batch-mixes-outcomes': ['scheduler/src/client/batches', 'read(outcomes[i], run)', 'read(outcomes[(i + 1) % items.length], run)'],
})
