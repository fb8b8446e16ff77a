/** Refuses a large context that the coordinator would not store; see protocol/large-context.ts. */
import { txError } from '../errors.ts'
import type { BranchRegisterRequest } from '../protocol/index.ts'
import {
  explainOversize,
  largeContextOffer,
  maxSmallContextLength,
} from '../protocol/large-context.ts'

/** @throws SETTEE_TX_BRANCH_REFUSED. */
export function checkLargeContext(
  {
    xid,
    resourceId,
    applicationData,
  }: Pick<BranchRegisterRequest, 'xid' | 'resourceId' | 'applicationData'>,
  serverVersion: string,
): void {
  const problem = serverVersion.includes(largeContextOffer)
    ? explainOversize(Buffer.byteLength(applicationData))
    : `its context has ${applicationData.length} characters as JSON, and this coordinator stores ` +
      `${maxSmallContextLength}, which is about 44 KiB of a message or payload; use a Settee ` +
      'coordinator newer than 0.4.0, or store the content elsewhere and pass its key'
  if (problem === undefined) return
  throw txError('SETTEE_TX_BRANCH_REFUSED', `a branch of "${resourceId}" was refused: ${problem}`, {
    details: { xid, resourceId },
  })
}
