/** Header compression (RFC 7541) for the ends of the differential test. It encodes only literals. */

/** One character is one byte. */
export interface Field {
  readonly name: string
  readonly value: string
  readonly isNeverIndexed?: boolean
}

const staticTable: readonly Field[] = `:authority|:method GET|:method POST|:path /|:path /index.html
:scheme http|:scheme https|:status 200|:status 204|:status 206|:status 304|:status 400|:status 404
:status 500|accept-charset|accept-encoding gzip, deflate|accept-language|accept-ranges|accept
access-control-allow-origin|age|allow|authorization|cache-control|content-disposition
content-encoding|content-language|content-length|content-location|content-range|content-type|cookie
date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range
if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization
range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|transfer-encoding
user-agent|vary|via|www-authenticate`
  .split(/[|\n]/)
  .map((entry) => {
    const [name = '', ...words] = entry.split(' ')
    return { name, value: words.join(' ') }
  })

/** The length of each byte's Huffman code, in base 36. The code is canonical, so this defines it. */
const codeLengths =
  'dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca' +
  'd67777777777777777777777878djde6f56565666577666567655677777fbeds' +
  'kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn' +
  'qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq'

/** By the code with a 1 in front of it. */
const bytesByCode = new Map<number, number>()
for (let length = 1, code = 2; length <= 30; length++, code *= 2) {
  for (let byte = 0; byte < 256; byte++) {
    if (Number.parseInt(codeLengths[byte]!, 36) === length) bytesByCode.set(code++, byte)
  }
}

export function encodeFields(fields: readonly Field[]): Buffer {
  return Buffer.concat(
    fields.flatMap(({ name, value, isNeverIndexed }) => [
      Buffer.of(isNeverIndexed ? 0x10 : 0),
      ...encodeText(name),
      ...encodeText(value),
    ]),
  )
}

function encodeText(text: string): Buffer[] {
  const length = [Math.min(text.length, 127)]
  if (text.length >= 127) {
    let rest = text.length - 127
    for (; rest >= 128; rest >>= 7) length.push(0x80 | (rest & 0x7f))
    length.push(rest)
  }
  return [Buffer.from(length), Buffer.from(text, 'latin1')]
}

/** Decodes the header blocks of one connection. */
export class FieldDecoder {
  /** The newest is last. Indexes count from there, so nothing needs to be evicted. */
  readonly #dynamicTable: Field[] = []
  #block: Buffer = Buffer.alloc(0)
  #at = 0

  decode(block: Buffer): Field[] {
    const fields: Field[] = []
    this.#block = block
    for (this.#at = 0; this.#at < block.length;) {
      const first = block[this.#at]!
      if (first >= 0x80) fields.push(this.#lookUp(this.#readInteger(0x7f)))
      else if (first >= 0x40) {
        const field = this.#readLiteral(0x3f)
        this.#dynamicTable.push(field)
        fields.push(field)
      } else if (first >= 0x20) this.#readInteger(0x1f)
      else fields.push({ ...this.#readLiteral(0x0f), isNeverIndexed: first >= 0x10 })
    }
    return fields
  }

  #lookUp(index: number): Field {
    return staticTable[index - 1] ?? this.#dynamicTable.at(staticTable.length - index)!
  }

  #readLiteral(mask: number): Field {
    const index = this.#readInteger(mask)
    const name = index === 0 ? this.#readText() : this.#lookUp(index).name
    return { name, value: this.#readText() }
  }

  #readInteger(mask: number): number {
    let value = this.#block[this.#at++]! & mask
    for (let hasMore = value === mask, shift = 0; hasMore; shift += 7) {
      const byte = this.#block[this.#at++]!
      value += (byte & 0x7f) << shift
      hasMore = byte >= 0x80
    }
    return value
  }

  #readText(): string {
    const isCompressed = this.#block[this.#at]! >= 0x80
    const length = this.#readInteger(0x7f)
    const bytes = this.#block.subarray(this.#at, (this.#at += length))
    return (isCompressed ? decodeHuffman(bytes) : bytes).toString('latin1')
  }
}

function decodeHuffman(bytes: Buffer): Buffer {
  const decoded: number[] = []
  let code = 1
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    code = 2 * code + ((bytes[bit >> 3]! >> (7 - (bit & 7))) & 1)
    const byte = bytesByCode.get(code)
    if (byte === undefined) continue
    decoded.push(byte)
    code = 1
  }
  return Buffer.from(decoded)
}
