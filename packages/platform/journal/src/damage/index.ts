export { segmentPath } from '../segment.ts'
export { describeRanges, inspectFile, overlaps, type ByteRange } from './inspect.ts'
export type { Inspection } from './inspect.ts'
export { readAndInspect, readAroundBadPages, readRange } from './log-files.ts'
export { planDirectory } from './plan-directory.ts'
export { repairGroup, type GroupRepair, type GroupRepairOptions } from './repair-group.ts'
export {
  applyRewrite,
  isFiller,
  flushRewritten,
  keepAside,
  planRewrite,
  writeDurably,
} from './rewrite.ts'
export type { LostRange, Rewrite } from './rewrite.ts'
export { Scrubber, type FileDamage, type ScrubberOptions } from './scrubber.ts'
export { StoredLogCheck } from './stored-log-check.ts'
