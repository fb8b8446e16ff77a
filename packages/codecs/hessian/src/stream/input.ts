/**
 * Reads the structure of a stream: lists, maps, objects, references, and the tables that they share.
 *
 * A reference may point to a value that was skipped, or that was read as another type. The table
 * therefore keeps the offset of every value, and the value is read again from there. Such a replay
 * counts against the limits again, which bounds the work that references can cause.
 */
import { quote, Refusal } from '../errors.ts'
import { limitExceeded, type Limits } from '../limits.ts'
import { readDefinition, type ClassDefinition } from './class-definition.ts'
import { Token, type HessianDialect } from './dialect.ts'
import type { HessianPrefix } from './prefix.ts'
import { ScalarInput } from './scalar-input.ts'

export interface Decoder {
  read(input: Input): unknown
}

/** The length of a list that ends with an end marker. */
export const unknownLength = -1

export class Input extends ScalarInput {
  /** The type name of the list or map that was opened last; empty if it has none. */
  typeName = ''
  /** Whether the list that was opened last has an end marker. */
  hasEndMarker = false
  readonly limits: Limits
  #depth = 0
  #elementsLeft: number
  #replayBytesLeft: number
  readonly #definitions: ClassDefinition[] = []
  readonly #typeNames: string[] = []
  /** Definitions and type names before this offset are already in their tables. */
  #tablesEnd = 0
  /** Three entries for each reference number: the offset, the decoder and the value. */
  readonly #references: unknown[] = []
  /** The position in `#references` of the next value. It is before the end during a replay. */
  #nextSlot = 0
  /** Values that were read with a further decoder, by their position in `#references`. */
  #otherValues: Map<Decoder, Map<number, unknown>> | undefined

  constructor(bytes: Buffer, start: number, end: number, dialect: HessianDialect, limits: Limits) {
    super(bytes, start, end, dialect)
    if (end - start > limits.maxBytes) throw limitExceeded(limits, 'maxBytes')
    this.limits = limits
    this.#elementsLeft = limits.maxElements
    this.#replayBytesLeft = limits.maxBytes
  }

  savePrefix(start: number): HessianPrefix {
    const offsets = this.#references.filter((_, index) => index % 3 === 0) as number[]
    return {
      dialect: this.dialect,
      bytes: Buffer.copyBytesFrom(this.bytes, start, this.offset - start),
      definitions: [...this.#definitions],
      typeNames: [...this.#typeNames],
      offsets: offsets.map((offset) => offset - start),
      outputClasses: undefined,
    }
  }

  /** Nothing must have been read yet. */
  skipPrefix({ dialect, bytes, definitions, typeNames, offsets }: HessianPrefix): boolean {
    const start = this.offset
    const end = start + bytes.length
    if (dialect !== this.dialect || end > this.end) return false
    if (bytes.compare(this.bytes, start, end) !== 0) return false
    for (const definition of definitions) this.#definitions.push(definition)
    for (const name of typeNames) this.#typeNames.push(name)
    for (const offset of offsets) this.#references.push(start + offset, undefined, undefined)
    this.#nextSlot = this.#references.length
    this.offset = this.#tablesEnd = end
    return true
  }

  /** Returns the token of the next value, after reading the class definitions that precede it. */
  peek(): number {
    const token = this.tokens[this.peekByte()] as number
    return token === Token.definition ? this.#readDefinitions() : token
  }

  #readDefinitions(): number {
    let token: number = Token.definition
    while (token === Token.definition) {
      const definition = readDefinition(this)
      this.spend(definition.fieldNames.length)
      this.#addToTable(this.#definitions, definition)
      token = this.tokens[this.peekByte()] as number
    }
    return token
  }

  #addToTable<Entry>(table: Entry[], entry: Entry): void {
    if (this.offset <= this.#tablesEnd) return
    if (table.length === this.limits.maxClasses) throw limitExceeded(this.limits, 'maxClasses')
    table.push(entry)
    this.#tablesEnd = this.offset
  }

  spend(elements: number): void {
    this.#elementsLeft -= elements
    if (this.#elementsLeft < 0) throw limitExceeded(this.limits, 'maxElements')
  }

  /**
   * If the next value is a reference, or `decoder` has read it before, returns that value. Otherwise
   * returns undefined, and the caller reads the value. `token` is the result of {@link peek}.
   */
  readShared(token: number, decoder: Decoder): unknown {
    if (token === Token.reference) {
      const slot = this.#readReference()
      return this.findValue(slot, decoder) ?? this.#replay(slot, decoder)
    }
    if (this.#nextSlot === this.#references.length || token < Token.list) return undefined
    const value = this.findValue(this.#nextSlot, decoder)
    if (value !== undefined) this.skip()
    return value
  }

  #readReference(): number {
    const tag = this.u8()
    let index: number
    if (tag === 0x51) index = this.readCount()
    else index = tag === 0x4a ? this.u8() : tag === 0x4b ? this.u16() : this.i32()
    if (index < 0 || index * 3 >= this.#nextSlot) {
      throw this.malformed(`the reference ${index} points to no earlier value`)
    }
    return index * 3
  }

  /** The value that `decoder` has stored with {@link remember}, if any. */
  findValue(slot: number, decoder: Decoder): unknown {
    if (this.#references[slot + 1] === decoder) return this.#references[slot + 2]
    return this.#otherValues?.get(decoder)?.get(slot)
  }

  #replay(slot: number, decoder: Decoder): unknown {
    return this.#readAt(this.#references[slot] as number, slot, decoder)
  }

  /** Reads the next value without moving past it. */
  lookAhead(decoder: Decoder): unknown {
    return this.#readAt(this.offset, this.#nextSlot, decoder)
  }

  #readAt(start: number, slot: number, decoder: Decoder): unknown {
    const { offset } = this
    const nextSlot = this.#nextSlot
    this.offset = start
    this.#nextSlot = slot
    const value = decoder.read(this)
    this.#replayBytesLeft -= this.offset - start
    if (this.#replayBytesLeft < 0) throw limitExceeded(this.limits, 'maxBytes')
    this.offset = offset
    this.#nextSlot = nextSlot
    return value
  }

  /** The slot of the list, map or object that was opened last, for {@link remember}. */
  get slot(): number {
    return this.#nextSlot - 3
  }

  /** The slot of the list, map or object that is opened next. */
  get nextSlot(): number {
    return this.#nextSlot
  }

  /** Stores the value for later references. A container does this before it reads its content. */
  remember(slot: number, decoder: Decoder, value: unknown): void {
    const references = this.#references
    if (references[slot + 1] === undefined || references[slot + 1] === decoder) {
      references[slot + 1] = decoder
      references[slot + 2] = value
      return
    }
    this.#otherValues ??= new Map()
    const values = this.#otherValues.get(decoder) ?? new Map<number, unknown>()
    this.#otherValues.set(decoder, values.set(slot, value))
  }

  #open(): number {
    if (++this.#depth > this.limits.maxDepth) throw limitExceeded(this.limits, 'maxDepth')
    if (this.#nextSlot === this.#references.length) {
      this.#references.push(this.offset, undefined, undefined)
    }
    this.#nextSlot += 3
    return this.bytes[this.offset++] as number
  }

  /** Ends an object or a map. */
  close(): void {
    this.#depth--
  }

  openObject(): ClassDefinition {
    const definition = this.#readClassOf(this.#open())
    this.spend(definition.fieldNames.length)
    return definition
  }

  #readClassOf(tag: number): ClassDefinition {
    const index = this.isDraft || tag === 0x4f ? this.readCount() : tag - 0x60
    const definition = this.#definitions[index]
    if (definition === undefined) throw this.malformed(`class ${index} has not been defined`)
    return definition
  }

  /** Returns the class of the next value if that is an object or a reference to one. */
  peekClass(): ClassDefinition | undefined {
    const token = this.peek()
    const { offset } = this
    if (token === Token.reference) this.offset = this.#references[this.#readReference()] as number
    const tag = this.u8()
    const definition = this.tokens[tag] === Token.object ? this.#readClassOf(tag) : undefined
    this.offset = offset
    return definition
  }

  openMap(): void {
    const tag = this.#open()
    if (this.isDraft) this.typeName = this.#readDraftType()
    else this.typeName = tag === 0x4d ? this.#readFinalType() : ''
  }

  /** Whether a map, or a list of unknown length, has another element. Reads the end marker if not. */
  hasNext(): boolean {
    if (this.peekByte() === (this.isDraft ? 0x7a : 0x5a)) {
      this.offset++
      return false
    }
    this.spend(1)
    return true
  }

  /** Returns the length or {@link unknownLength}, and sets `typeName` and `hasEndMarker`. */
  openList(): number {
    const tag = this.#open()
    const length = this.isDraft ? this.#openDraftList(tag) : this.#openFinalList(tag)
    if (length === unknownLength) return length
    if (length > this.end - this.offset) throw this.malformed(`it ends inside a list of ${length}`)
    this.spend(length)
    return length
  }

  /** Ends a list. `hasEndMarker` is the value that the property had after {@link openList}. */
  closeList(hasEndMarker: boolean): void {
    if (hasEndMarker && this.hasNext()) throw this.malformed('a list is longer than declared')
    this.#depth--
  }

  #openDraftList(tag: number): number {
    this.hasEndMarker = false
    if (tag === 0x76) {
      this.typeName = this.#readTypeReference()
      return this.readCount()
    }
    this.typeName = this.#readDraftType()
    const lengthTag = this.peekByte()
    if (lengthTag !== 0x6e && lengthTag !== 0x6c) return unknownLength
    this.offset++
    this.hasEndMarker = true
    return lengthTag === 0x6e ? this.u8() : this.i32() >>> 0
  }

  #openFinalList(tag: number): number {
    this.typeName = tag < 0x57 || (tag >= 0x70 && tag < 0x78) ? this.#readFinalType() : ''
    if (tag >= 0x70) return tag & 7
    return tag === 0x56 || tag === 0x58 ? this.readCount() : unknownLength
  }

  #readDraftType(): string {
    const tag = this.peekByte()
    if (tag !== 0x74 && tag !== 0x75) return ''
    this.offset++
    if (tag === 0x75) return this.#readTypeReference()
    const name = this.readChars(this.u16())
    this.#addToTable(this.#typeNames, name)
    return name
  }

  #readFinalType(): string {
    if (this.tokens[this.peekByte()] !== Token.string) return this.#readTypeReference()
    const name = this.readString()
    this.#addToTable(this.#typeNames, name)
    return name
  }

  #readTypeReference(): string {
    const index = this.readCount()
    const name = this.#typeNames[index]
    if (name === undefined) throw this.malformed(`type name ${index} has not been defined`)
    return name
  }

  /** Moves past one value without building it. */
  skip(): void {
    const token = this.peek()
    if (token === Token.string) this.skipString()
    else if (token === Token.bytes) this.skipBytes()
    else if (token === Token.reference) this.#readReference()
    else if (token === Token.list) this.#skipList()
    else if (token === Token.map) {
      for (this.openMap(); this.hasNext(); this.skip()) this.skip()
      this.close()
    } else if (token === Token.object) {
      for (let left = this.openObject().fieldNames.length; left > 0; left--) this.skip()
      this.close()
    } else this.readScalar(token)
  }

  #skipList(): void {
    const length = this.openList()
    const { hasEndMarker } = this
    for (let index = 0; length === unknownLength ? this.hasNext() : index < length; index++) {
      this.skip()
    }
    this.closeList(hasEndMarker)
  }

  /** Reads a value that is not a list, map, object or reference. A date is returned in ms. */
  readScalar(token: number): unknown {
    switch (token) {
      case Token.string:
        return this.readString()
      case Token.int:
        return this.readInt()
      case Token.long:
        return this.readLong()
      case Token.double:
        return this.readDouble()
      case Token.date:
        return this.readDate()
      case Token.bytes:
        return this.readBytes()
      case Token.boolean:
        return this.u8() === 0x54
      case Token.null:
        this.offset++
        return null
      default:
        throw this.malformed(`no value starts with 0x${this.peekByte().toString(16)}`)
    }
  }

  /** Returns the refusal of the next value, which is not of the expected type. */
  mismatch(expected: string): Refusal {
    const token = this.peek()
    if (token === Token.null) {
      return new Refusal(`is null, but ${expected} was expected; declare it with java.nullable()`)
    }
    const className = this.peekClass()?.className
    if (className === 'java.util.CollSer') return lostElements()
    let found = tokenNames[token]
    if (className !== undefined) found = `an object of class ${quote(className)}`
    if (found === undefined) {
      const value = this.readScalar(token)
      found = typeof value === 'string' ? quote(value) : String(value)
    }
    return new Refusal(`is ${found}, but ${expected} was expected`)
  }
}

const tokenNames: Readonly<Record<number, string>> = {
  [Token.date]: 'a date',
  [Token.bytes]: 'a byte array',
  [Token.list]: 'a list',
  [Token.map]: 'a map',
  [Token.reference]: 'a list or a map',
}

export function lostElements(): Refusal {
  return new Refusal(
    'was made with List.of(), Set.of() or Map.of(), and the Hessian of the sender has dropped its ' +
      'elements; copy it into an ArrayList, HashSet or HashMap in Java',
  )
}
