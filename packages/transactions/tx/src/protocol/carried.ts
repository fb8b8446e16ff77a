/**
 * Settee's additions to Seata's protocol for branches that a commit carries. @format
 *
 *     RegisterTM         extraData has the line `asksToCarry`
 *     GlobalBeginResult  extraData is an offer, valid for this transaction
 *     BranchRegister     with a marked xid: checks the branch without storing it; the branchId of the
 *                        result is the branch's position
 *     GlobalCommit       with a marked xid: extraData lists the branches
 *
 * A request may reach a coordinator other than the one that made the offer. One that lacks these
 * additions finds no transaction under a marked xid, so it never commits without the branches.
 */

export const asksToCarry = 'settee-carry=1\n'

export const CarryOffer = {
  /** Each branch must be checked when it joins. */
  checked: 'settee:carry-checked',
  /** No access rule or full lane would refuse a branch now. */
  unchecked: 'settee:carry',
} as const

/** A TCC branch without locks that needs no call after a rollback. */
export interface CarriedBranch {
  /** How many stored branches had joined before this one. */
  readonly position: number
  readonly resourceId: string
  readonly applicationData: string
}

/** The most branches that one commit carries. */
export const maxCarriedCount = 64
/** The most bytes that one commit carries. With the positions, they fit into its extraData. */
export const maxCarriedBytes = 32_000

const xidMark = 'settee:carry:'

export function markXid(xid: string): string {
  return xidMark + xid
}

/** Returns the plain xid; undefined if `xid` is not marked. */
export function unmarkXid(xid: string): string | undefined {
  return xid.startsWith(xidMark) ? xid.slice(xidMark.length) : undefined
}

/** One line for each branch. A resource id has no comma, and JSON has no line end. */
export function encodeCarried(branches: readonly CarriedBranch[]): string {
  return branches
    .map((one) => `${one.position},${one.resourceId},${one.applicationData}`)
    .join('\n')
}

/** Returns undefined if a line is malformed, or if there are too many. */
export function decodeCarried(extraData: string): CarriedBranch[] | undefined {
  const branches: CarriedBranch[] = []
  for (const line of extraData.split('\n')) {
    const [head, position, resourceId] = /^(\d{1,9}),([^,]+),/.exec(line) ?? []
    if (head === undefined || branches.length === maxCarriedCount) return undefined
    const applicationData = line.slice(head.length)
    branches.push({ position: Number(position), resourceId: resourceId!, applicationData })
  }
  return branches
}
