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
   * The time of the latest try that has come from the receiver's site, or 0. A site whose coordinator
   * has never had that try has been restored.
   */
  readonly tryAt: number
}

export function encodeGreeting(greeting: Greeting): Buffer {
  return Buffer.from(JSON.stringify(greeting))
}

export function isTryTime(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 1e15
}

/** @throws SETTEE_GATEWAY_BAD_MESSAGE. */
export function decodeGreeting(bytes: Buffer): Greeting {
  const { uid, tryAt } = decodeObject(bytes, 'the greeting')
  if (isTryTime(tryAt) && typeof uid === 'string' && uidPattern.test(uid)) return { uid, tryAt }
  throw badMessage('the greeting is malformed')
}
