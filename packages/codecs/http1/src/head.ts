/** A parsed head or trailer section. It holds positions in the parsed bytes, and no strings. */
import { equalsText } from './syntax.ts'

/** Values of `bodyLength` that are not a number of bytes. */
export const chunked = -1
export const untilClose = -2

export const FieldKind = {
  endToEnd: 0,
  host: 1,
  contentLength: 2,
  transferEncoding: 3,
  connection: 4,
  /** Concerns only the next recipient, such as Keep-Alive. */
  hopByHop: 5,
  /** Would be `endToEnd`, but Connection names it. */
  listed: 6,
} as const
export type FieldKind = (typeof FieldKind)[keyof typeof FieldKind]

/** The numbers for each field in `Head.fields`. */
export const fieldWidth = 5

export class Head {
  bytes: Buffer
  start: number
  /** After the empty line. */
  end = 0
  /** Set if `bytes` is a corrected copy: where the head ends in the bytes that have arrived. */
  declare repairedEnd?: number
  /** 0 for HTTP/1.0, and 1 for HTTP/1.1. */
  minorVersion = 1
  /** Of a request. */
  method = ''
  targetStart = 0
  targetEnd = 0
  /** Of a response. */
  status = 0
  /** The value of Content-Length, or `chunked`; undefined if the head has neither. */
  declaredLength: number | undefined
  /** The number of bytes that follow the head, or `chunked`, or `untilClose`. */
  bodyLength = 0
  /** Whether the sender lets another message follow on the connection. */
  isPersistent = false
  /** Whether Connection has the option `upgrade`. */
  wantsUpgrade = false
  /** For each field its kind, the start and end of its name, and the start and end of its value. */
  readonly fields: number[] = []

  constructor(bytes: Buffer, start: number) {
    this.bytes = bytes
    this.start = start
  }

  get fieldCount(): number {
    return this.fields.length / fieldWidth
  }

  get target(): string {
    return this.bytes.toString('latin1', this.targetStart, this.targetEnd)
  }

  kindAt(index: number): FieldKind {
    return this.fields[index * fieldWidth] as FieldKind
  }

  /** Where the line of a field starts. The index `fieldCount` gives the empty line. */
  lineStartAt(index: number): number {
    return index < this.fieldCount ? this.fields[index * fieldWidth + 1]! : this.end - 2
  }

  /** In lower case. */
  nameAt(index: number): string {
    return this.#textAt(index * fieldWidth + 1).toLowerCase()
  }

  valueAt(index: number): string {
    return this.#textAt(index * fieldWidth + 3)
  }

  /** `name` must be in lower case, here and in the methods below. */
  hasNameAt(index: number, name: string): boolean {
    const at = index * fieldWidth
    return equalsText(this.bytes, this.fields[at + 1]!, this.fields[at + 2]!, name)
  }

  /** Returns the index of the next field with that name, or -1. */
  find(name: string, firstIndex = 0): number {
    for (let index = firstIndex, count = this.fieldCount; index < count; index++) {
      if (this.hasNameAt(index, name)) return index
    }
    return -1
  }

  /** Returns the values of all fields with that name, joined with commas. */
  get(name: string): string | undefined {
    let text: string | undefined
    for (let index = this.find(name); index >= 0; index = this.find(name, index + 1)) {
      const separator = name === 'cookie' ? '; ' : ', '
      text = text === undefined ? this.valueAt(index) : text + separator + this.valueAt(index)
    }
    return text
  }

  /** Copies the head's bytes, so that it stays valid when the parsed buffer is reused. */
  detach(): this {
    const { bytes, start, end, fields } = this
    this.bytes = Buffer.allocUnsafe(end - start)
    bytes.copy(this.bytes, 0, start, end)
    if (start === 0) return this
    for (let at = 0; at < fields.length; at++) if (at % fieldWidth !== 0) fields[at]! -= start
    this.start = 0
    this.end -= start
    this.targetStart -= start
    this.targetEnd -= start
    return this
  }

  #textAt(at: number): string {
    return this.bytes.toString('latin1', this.fields[at], this.fields[at + 1])
  }
}
