/**
 * What a coordinator offers for one transaction, beyond Seata's protocol. @format
 *
 *     RegisterTM         extraData has the line `asksForOffers`
 *     GlobalBeginResult  extraData is the offer of carried.ts or '', and then the further offers
 *     BranchReport       PhaseOne_Failed with `withdrawalData` withdraws an AT branch
 *     RegisterTM         extraData has the line `announcesManualCommits`
 *     GlobalStatus       extraData is `manualCommitNotice`: `tx.commit` may commit the transaction
 *
 * Seata's coordinator cannot withdraw the branch. It stores the report, and keeps the branch's locks.
 */

export const asksForOffers = 'settee-offers=1\n'
export const withdrawalOffer = ';withdraw'
/** See reservation.ts. */
export const reservationOffer = ';reserve'
export const announcesManualCommits = 'settee-manual=1\n'
export const manualCommitOffer = ';manual'
export const manualCommitNotice = 'settee:manual'
export const withdrawalData = '{"isWithdrawn":true}'

/** Returns the offer to carry branches, or ''. */
export function readCarryOffer(offers: string): string {
  const end = offers.indexOf(';')
  return end === -1 ? offers : offers.slice(0, end)
}
