/**
 * The handle with which a producer recalls a delayed message: `v1 TOPIC BROKER ROW ID` in Base64.
 * The Java client parses it to find the broker.
 */
import { brokerName } from './codes.ts'

export function encodeRecallHandle(topic: string, row: number, id: string): string {
  return Buffer.from(`v1 ${topic} ${brokerName} ${row} ${id}`).toString('base64url')
}

/** Returns undefined unless it is a handle for this topic. */
export function decodeRecallHandle(
  handle: string,
  topic: string,
): { row: string; id: string } | undefined {
  const text = Buffer.from(handle, 'base64url').toString()
  const [, start, row, id] = /^(\S+ \S+ \S+) (\d{1,10}) ([!-~]{1,128})$/.exec(text) ?? []
  return start === `v1 ${topic} ${brokerName}` ? { row: row!, id: id! } : undefined
}
