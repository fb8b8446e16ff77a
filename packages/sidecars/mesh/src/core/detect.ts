/** Recognises the protocol of a connection by its first bytes. */
import type { Protocol } from '../config/model.ts'

const http2Preface = 'PRI * HTTP/2.0\r\n'
const maxRequestLineBytes = 2048

/** Returns undefined if more bytes are needed, and `tcp` if they belong to no known protocol. */
export function detectProtocol(bytes: Buffer, end: number): Protocol | 'tls' | undefined {
  const first = bytes[0]!
  if (first === 0x16 || first === 0xda) {
    if (end < 2) return undefined
    if (first === 0x16) return bytes[1] === 3 ? 'tls' : 'tcp'
    return bytes[1] === 0xbb ? 'dubbo' : 'tcp'
  }
  if (first === 1 || first === 2) {
    // The frame type follows at index 1 in Bolt v1 and at index 2 in v2, and then a two-byte command.
    if (end < first + 2) return undefined
    return bytes[first]! <= 2 && bytes[first + 1] === 0 ? 'bolt' : 'tcp'
  }
  const text = bytes.toString('latin1', 0, Math.min(end, maxRequestLineBytes))
  if (text.startsWith(http2Preface)) return 'http2'
  if (http2Preface.startsWith(text)) return undefined
  // The version is awaited, because text protocols such as Redis also start with "GET ".
  if (/^(?:\r\n)?[A-Z_-]{1,20} [!-\xff]+ HTTP\//.test(text)) return 'http1'
  if (!/^(?:\r\n?)?(?:[A-Z_-]{1,20}(?: [!-\xff]*(?: [HTP]{0,4})?)?)?$/.test(text)) return 'tcp'
  return end < maxRequestLineBytes ? undefined : 'http1'
}
