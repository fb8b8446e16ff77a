/**
 * The handle with which a producer recalls a delayed message: `v1 TOPIC BROKER ROW ID` in Base64.
 * The Java client parses it to find the broker.
 */
import { brokerName } from './codes.ts'

export function encodeRecallHandle(topic: string, row: number, id: string): string {
  return Buffer.from(`v1 ${topic} ${brokerName} ${row} ${id}`).toString('base64url')
}

/** The parts are not validated. */
export function decodeRecallHandle(handle: string): { row: string; id: string } {
  const [row = '', id = ''] = Buffer.from(handle, 'base64url').toString().split(' ').slice(3)
  return { row, id }
}
