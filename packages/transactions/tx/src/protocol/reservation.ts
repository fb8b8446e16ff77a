/**
 * Settee's additions to Seata's protocol for reserved xids; see core/reservations.ts. @format
 *
 *     GlobalBegin        with the timeout 0 and a `ReservationRequest` as its name: reserves xids
 *     GlobalBeginResult  the first of these consecutive xids, and the offers for all of them
 *     GlobalStatus       extraData is `beginNotice` and the full name: the client has taken the xid
 *
 * A coordinator that lacks these additions refuses the timeout.
 */
import type { GlobalBeginRequest } from './begin.ts'
import { MessageType } from './message-type.ts'

/** How long after its request a client may take the reserved xids, in ms. */
export const reservationUseMs = 2000
export const maxReservedCount = 1024
export const beginNotice = 'settee:begin:'

export interface ReservationRequest {
  /** Without a business key. */
  readonly name: string
  readonly timeoutMs: number
  readonly count: number
  /** The client will take neither this id nor the later ones of its reservation; 0 for none. */
  readonly returnedId: number
}

const requestPattern = /^settee:reserve:([1-9]\d{0,3}),(\d{1,10}),(\d{1,16}),(.+)$/s

export function encodeReservation(request: ReservationRequest): GlobalBeginRequest {
  const { count, timeoutMs, returnedId, name } = request
  const transactionName = `settee:reserve:${count},${timeoutMs},${returnedId},${name}`
  return { type: MessageType.GlobalBegin, timeoutMs: 0, transactionName }
}

/** Returns undefined unless the message is a valid request. */
export function decodeReservation(message: GlobalBeginRequest): ReservationRequest | undefined {
  const match = message.timeoutMs === 0 ? requestPattern.exec(message.transactionName) : null
  if (match === null) return undefined
  const [count, timeoutMs, returnedId] = [Number(match[1]), Number(match[2]), Number(match[3])]
  if (count > maxReservedCount || !Number.isSafeInteger(returnedId)) return undefined
  return { name: match[4]!, timeoutMs, count, returnedId }
}
