/** What two linked gateways tell each other about their sites, as the request and as its response. */
import { decodeObject, badMessage } from '../link/protocol.ts'
import { uidPattern } from './protocol.ts'
import { maxPeriods } from './try-periods.ts'

/** @format */
export const greetingRequest = 'site.greet'

/** @format */
export interface Greeting {
  /** Empty if the site's control plane keeps none. */
  readonly uid: string
  /**
   * The times of some tries that have come from the receiver's site: the latest one, and those before
   * a pause. A site whose coordinator has never had one of them has been restored.
   */
  readonly triesAt: readonly number[]
}

export function encodeGreeting(greeting: Greeting): Buffer {
  return Buffer.from(JSON.stringify(greeting))
}

export function isTryTime(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 1e15
}

/** @throws SETTEE_GATEWAY_BAD_MESSAGE. */
export function decodeGreeting(bytes: Buffer): Greeting {
  const { uid, triesAt } = decodeObject(bytes, 'the greeting')
  const hasTimes =
    Array.isArray(triesAt) && triesAt.length <= maxPeriods && triesAt.every(isTryTime)
  if (hasTimes && typeof uid === 'string' && uidPattern.test(uid)) return { uid, triesAt }
  throw badMessage('the greeting is malformed')
}
