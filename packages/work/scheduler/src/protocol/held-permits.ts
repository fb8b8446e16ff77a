/**
 * How a process gets permits for handlers that the scheduler does not run. It sends the changes of its
 * claims to partition 0, one request at a time, and all its claims after any failure. Each response
 * renews the lease of all its permits.
 */
import { exchange } from '@settee/bolt/internal'
import { flag, list, optional, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import { limitField } from './permits.ts'

/** For one process, waiting or held. */
export const maxHeldClaims = 10_000

/** @format */
const holdRequest = struct({
  /** Rises by one with each request. */
  sequence: uint,
  /** `claims` replaces all earlier ones. If it is empty too, the process holds nothing any more. */
  isComplete: flag,
  limits: list(limitField, maxHeldClaims),
  claims: list(struct({ id: uint, limitIndex: uint, key: text, isHeld: flag }), maxHeldClaims),
  endedIds: list(uint, maxHeldClaims),
})
export type HoldRequest = ValueOf<typeof holdRequest>

/** @format */
const holdResponse = struct({
  grantedIds: list(uint),
  refusals: list(struct({ id: uint, isDenied: flag, message: text })),
  /** The permits count for at least this long after the request was sent. */
  leaseMs: uint,
})
export type HoldResponse = ValueOf<typeof holdResponse>

export const holdExchanges = {
  /** Has no result if the process must send all its claims. */
  holdPermits: exchange('holdPermits', holdRequest, optional(holdResponse)),
  /** Returns when a claim has an offer, or after a few seconds. */
  awaitPermits: exchange('awaitPermits', struct({}), struct({})),
}
