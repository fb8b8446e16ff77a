/** Recognises the value `false` in the response of a TCC try, without decoding the response. */
import type { Call } from './call.ts'

/** `false` in Hessian, in fastjson2's binary format, and in JSON. */
const falseValues = new Set(['F', '\xb0', 'false'])
/** A longer message of Triple is not `false`. */
const maxHeadBytes = 128
const grpcPrefixBytes = 5

/** Whether the bytes from `start` to `end` are one value, which is `false`. */
export function isFalse(bytes: Buffer, start: number, end: number): boolean {
  return end - start <= 'false'.length && falseValues.has(bytes.toString('latin1', start, end))
}

/** Reads a further part of the body. It is JSON, or Dubbo's or SOFARPC's wrapper of a Java value. */
export function noteTripleResult(call: Call, chunk: Buffer): void {
  const earlier = call.responseHead ?? Buffer.alloc(0)
  if (earlier.length > maxHeadBytes) return
  const head = Buffer.concat([earlier, chunk.subarray(0, maxHeadBytes + 1)])
  call.responseHead = head
  const message = head.subarray(grpcPrefixBytes)
  call.isResultFalse = isFalse(message, 0, message.length) || isWrappedFalse(message)
}

/** The wrapper is a protobuf message: field 1 names the serialization, and field 2 is the value. */
function isWrappedFalse(message: Buffer): boolean {
  const nameEnd = 2 + (message[1] ?? 0)
  if (message[0] !== 0x0a || message[nameEnd] !== 0x12) return false
  if (!/^(?:hessian|fastjson|json)\d?$/.test(message.toString('latin1', 2, nameEnd))) return false
  return isFalse(message, nameEnd + 2, nameEnd + 2 + (message[nameEnd + 1] ?? 0))
}
