/** The part of a control plane's module that loads at its start. */
export { createCodec } from './archive-codec.ts'
export {
  defineSearchViews,
  describeFiring,
  erasedText,
  firingColumns,
  formatForView,
  sizeOfFiring,
} from './archive-row.ts'
export { attachKind } from './attach-kind.ts'
export type { Instances, Service } from './instances.ts'
export { durationBuckets } from './counters.ts'
export { pageOf, splitName, type Kind, type KindMetrics } from './kind.ts'
export { Monitor } from './monitor.ts'
export {
  hasUnhandledEvents,
  isDismissible,
  problemOf,
  reportedProblemOf,
  sanitize,
  unreadable,
} from './problem.ts'
export { isReported, selectReports } from './reports.ts'
export { keepUndelivered } from './undelivered.ts'
