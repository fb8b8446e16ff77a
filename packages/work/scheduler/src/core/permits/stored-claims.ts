/** The claims of a workflow as its last request has listed them; see protocol/permits.ts. */
import { flag, list, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import { stepClaimFields } from '../../protocol/permits.ts'

/** `isHeld` counts only while the attempt with `token` is running. @format */
export const claimFields = struct({
  job: text,
  firing: uint,
  token: uint,
  sequence: uint,
  statedAt: uint,
  claims: list(struct({ ...stepClaimFields, isHeld: flag })),
})

export type StoredClaims = ValueOf<typeof claimFields>
