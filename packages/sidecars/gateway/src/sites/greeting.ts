/** What two linked gateways tell each other about their sites, as the request and as its response. */
import { decodeObject, badMessage } from '../link/protocol.ts'
import { uidPattern } from './protocol.ts'

/** A gateway of release 0.2.0 answers that it does not know it. @format */
export const greetingRequest = 'site.greet'

/** @format */
export interface Greeting {
  /** Empty if the site's control plane keeps none. */
  readonly uid: string
  /**
   * The time of the requester's latest try at the responder's site, or 0. The response has the time
   * that the responder knew before, by which the requester notices that it has been restored.
   */
  readonly tryAt: number
}

export function encodeGreeting(greeting: Greeting): Buffer {
  return Buffer.from(JSON.stringify(greeting))
}

/** @throws SETTEE_GATEWAY_BAD_MESSAGE. */
export function decodeGreeting(bytes: Buffer): Greeting {
  const { uid, tryAt } = decodeObject(bytes, 'the greeting')
  const isTime = typeof tryAt === 'number' && Number.isInteger(tryAt) && tryAt >= 0 && tryAt <= 1e15
  if (isTime && typeof uid === 'string' && uidPattern.test(uid)) return { uid, tryAt }
  throw badMessage('the greeting is malformed')
}
