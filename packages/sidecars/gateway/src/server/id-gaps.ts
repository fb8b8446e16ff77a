/**
 * The times in which the coordinator has issued no id, because it was not running. A try of such a time
 * comes from a state that a restore has lost. The coordinator knows only the gap before its own start,
 * so each gap is stored: a gateway may ask only after further restarts.
 */
import { isDeepStrictEqual } from 'node:util'
import type { AppContext } from '@settee/boot/internal'
import { findCoordinator } from '@settee/tx/internal/module'
import * as v from 'valibot'
import { readDocument, writeUnlogged } from './documents.ts'

/** In ms since the Unix epoch, without both ends. @format */
const Gap = v.object({ after: v.number(), before: v.number() })
type Gap = v.InferOutput<typeof Gap>
/** @format */
const GapsDocument = v.object({ format: v.number(), gaps: v.array(Gap) })

const maxGaps = 100

/**
 * Adds the gap before the coordinator's start to the stored ones.
 * @param hasSites whether ids of sites are stored. If not, this state has never had a try with a time.
 */
export async function storeGaps(ctx: AppContext, hasSites: boolean): Promise<void> {
  const { value, version } = readDocument(ctx, 'gaps', GapsDocument)
  const latest = findCoordinator(ctx)?.idGap
  if (latest === undefined) return
  const gaps = addGap(value?.gaps ?? [], hasSites ? latest : { ...latest, after: 0 })
  if (!isDeepStrictEqual(gaps, value?.gaps)) await writeUnlogged(ctx, 'gaps', { gaps }, version)
}

/** Returns a test for whether the coordinator has never had a branch of some time. */
export function readLostTimes(ctx: AppContext): (at: number) => boolean {
  const coordinator = findCoordinator(ctx)
  const gaps = readDocument(ctx, 'gaps', GapsDocument).value?.gaps ?? []
  // If the latest gap could not be stored, the clock may have been set back into an earlier one.
  const startedAt = coordinator?.idGap?.before ?? Infinity
  return (at) =>
    coordinator?.hasSkipped?.(at) === true ||
    gaps.some(({ after, before }) => at > after && at < Math.min(before, startedAt))
}

/** If the clock has been set back, new ids may fall into an earlier gap, which is therefore cut. */
function addGap(gaps: readonly Gap[], latest: Gap): Gap[] {
  const earlier = gaps
    .filter(({ after }) => after < latest.after)
    .map(({ after, before }) => ({ after, before: Math.min(before, latest.before) }))
  return [...earlier, latest].slice(-maxGaps)
}
