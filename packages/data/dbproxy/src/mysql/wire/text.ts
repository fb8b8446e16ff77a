/**
 * Converts between bytes and text without loss. Drivers write blobs into string literals unchanged,
 * so each byte that is not valid UTF-8 becomes a lone surrogate, U+DC80 to U+DCFF, which valid
 * UTF-8 never produces.
 *
 * Character sets in which a quote or a backslash can be part of another character (gbk, sjis, big5)
 * are not supported, because the engine and the server would disagree on where a string ends.
 */

/** `utf8` also covers ascii and binary. */
export type Charset = 'utf8' | 'latin1'

const latin1Collations = new Set([5, 8, 15, 31, 47, 48, 49, 94, 1032, 1071])
const utf8Collations = new Set([11, 33, 45, 46, 63, 65, 76, 83, 223])
const utf8CollationRanges = [
  [192, 215],
  [224, 247],
  [255, 323],
] as const

export function charsetOfCollation(id: number): Charset | undefined {
  if (latin1Collations.has(id)) return 'latin1'
  const isInRange = utf8CollationRanges.some(([first, last]) => id >= first && id <= last)
  return isInRange || utf8Collations.has(id) ? 'utf8' : undefined
}

export function charsetOfName(name: string): Charset | undefined {
  if (name === 'latin1') return name
  return /^(?:utf8(?:mb[34])?|ascii|binary)$/.test(name) ? 'utf8' : undefined
}

/** MySQL's latin1 is Windows-1252. These are its characters for the bytes 0x80 to 0x9F. */
const windowsCharacters = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8DŽ\x8F\x90‘’“”•–—˜™š›œ\x9DžŸ'
const escapeBase = 0xdc00

export function decodeText(bytes: Buffer, charset: Charset, start = 0, end?: number): string {
  if (charset === 'latin1') {
    const text = bytes.toString('latin1', start, end)
    return text.replaceAll(/[\x80-\x9F]/g, (char) => windowsCharacters[char.charCodeAt(0) - 0x80]!)
  }
  const text = bytes.toString('utf8', start, end)
  return text.includes('\uFFFD') ? decodeWithEscapes(bytes.subarray(start, end)) : text
}

function decodeWithEscapes(bytes: Buffer): string {
  const units = Buffer.allocUnsafe(bytes.length * 2)
  let end = 0
  for (let at = 0; at < bytes.length;) {
    const codePoint = readCodePoint(bytes, at)
    if (codePoint < 0) end = units.writeUInt16LE(escapeBase + bytes[at]!, end)
    else if (codePoint < 0x1_0000) end = units.writeUInt16LE(codePoint, end)
    else end += units.write(String.fromCodePoint(codePoint), end, 'utf16le')
    at += utf8SizeOf(codePoint)
  }
  return units.toString('utf16le', 0, end)
}

/** Returns the code point at this offset, or -1 if the bytes are not valid, shortest-form UTF-8. */
function readCodePoint(bytes: Buffer, at: number): number {
  const first = bytes[at]!
  if (first < 0x80) return first
  const size = Math.clz32(~first << 24)
  if (size < 2 || size > 4 || at + size > bytes.length) return -1
  let codePoint = first & (0x7f >> size)
  for (let next = at + 1; next < at + size; next++) {
    if (bytes[next]! >> 6 !== 2) return -1
    codePoint = (codePoint << 6) | (bytes[next]! & 0x3f)
  }
  const isSurrogate = codePoint >= 0xd800 && codePoint <= 0xdfff
  return utf8SizeOf(codePoint) !== size || isSurrogate || codePoint > 0x10_ffff ? -1 : codePoint
}

function utf8SizeOf(codePoint: number): number {
  if (codePoint < 0x800) return codePoint < 0x80 ? 1 : 2
  return codePoint < 0x1_0000 ? 3 : 4
}

export function encodeText(text: string, charset: Charset): Buffer {
  if (charset === 'latin1') return Buffer.from(text.replaceAll(/[^\0-\xFF]/gu, toLatin1), 'latin1')
  if (text.isWellFormed()) return Buffer.from(text)
  const bytes = Buffer.allocUnsafe(Buffer.byteLength(text))
  let end = 0
  for (let at = 0; at < text.length; at++) {
    const codePoint = text.codePointAt(at)!
    if (codePoint < 0x80 || codePoint >> 7 === (escapeBase + 0x80) >> 7) bytes[end++] = codePoint
    else end += bytes.write(String.fromCodePoint(codePoint), end)
    if (codePoint > 0xffff) at++
  }
  return bytes.subarray(0, end)
}

function toLatin1(char: string): string {
  const index = windowsCharacters.indexOf(char)
  if (index >= 0) return String.fromCharCode(0x80 + index)
  return /[\uDC80-\uDCFF]/u.test(char) ? String.fromCharCode(char.charCodeAt(0) - escapeBase) : '?'
}
