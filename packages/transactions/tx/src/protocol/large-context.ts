/**
 * Settee's addition to Seata's protocol for TCC branches whose applicationData is large. @format
 *
 *     RegisterRM        extraData has the line `asksForLargeContexts`
 *     RegisterRMResult  the version is followed by `largeContextOffer`
 *
 * Such a branch travels in ordinary frames, so any Settee client can confirm it.
 */
import { BranchType } from './status.ts'

export const asksForLargeContexts = 'settee-large-contexts=1\n'
export const largeContextOffer = '; large-contexts'

/** The length of applicationData that every coordinator stores, in UTF-16 units. */
export const maxSmallContextLength = 64_000
/** In UTF-8. With the other fields, it fits into a frame and a journal record of 8 MiB. */
export const maxContextBytes: number = 7 * 2 ** 20

export function hasLargeContext(
  branch: { readonly branchType: BranchType; readonly applicationData: string },
  maxSmallLength: number = maxSmallContextLength,
): boolean {
  return branch.applicationData.length > maxSmallLength && branch.branchType === BranchType.TCC
}

/** Returns why no coordinator stores a context of this size; undefined if it fits. */
export function explainOversize(sizeBytes: number): string | undefined {
  if (sizeBytes <= maxContextBytes) return undefined
  return (
    `its context has ${sizeBytes} bytes as JSON, and the limit is ${maxContextBytes}; ` +
    'store the content elsewhere and pass its key'
  )
}
