/** One value of a document that a user has written, with its path and position for error messages. */
import { parseSetting } from '../settings/config.ts'
import { messageOf } from '../errors.ts'
import { nearestOf } from '../text/nearest.ts'
import { longestTimerMs } from '../settings/number-option.ts'
import type { DataFile } from './data.ts'
import { isFields, Literal } from './literal.ts'

/** A document and the rules of its format. `positionOf` is absent if it does not come from a file. */
export interface FieldOrigin extends Partial<Pick<DataFile, 'positionOf'>> {
  /** Creates the format's own error. */
  readonly createError: (message: string) => Error
  /** What a message calls the value at a path. The path of the whole document is empty. */
  readonly nameOf?: (path: string) => string
  /** Called for each key that is looked up. */
  readonly onRead?: (parent: object, key: string) => void
  /** Whether a key with the value null counts as absent. */
  readonly isNullAbsent?: boolean
  /** Whether keys may have any case and null means absent, as in Go's JSON decoder. */
  readonly isLikeGo?: boolean
}

const aMapping = 'a mapping, such as key: value'
const namePattern = /^[\p{L}\p{N}_][\p{L}\p{N}_.:/@#|*=,-]{0,199}$/u

/** A method that takes a `fallback` returns it if the value is absent; without one it refuses. */
export class Field {
  readonly value: unknown
  /** The key in the parent, or the index in a list. */
  readonly key: string
  readonly #parent: Field | undefined
  readonly #origin: FieldOrigin

  constructor(value: unknown, origin: FieldOrigin, parent?: Field, key: string = '') {
    this.value = value
    this.key = key
    this.#origin = origin
    this.#parent = parent
  }

  get isSet(): boolean {
    return this.value !== undefined
  }

  /** Such as `listeners.main.routes[0].to`. */
  get path(): string {
    const parent = this.#parent
    if (parent === undefined) return ''
    if (Array.isArray(parent.value)) return `${parent.path}[${this.key}]`
    const key = /^[\w-]{1,100}$/.test(this.key) ? this.key : quote(this.key)
    return parent.path === '' ? key : `${parent.path}.${key}`
  }

  /** `FILE:LINE:COLUMN` of this value, or of the nearest one around it; empty without a file. */
  get position(): string {
    const parent = this.#parent
    const { positionOf } = this.#origin
    if (positionOf === undefined) return ''
    if (parent === undefined) return positionOf({}, '')
    if (isFields(parent.value) && parent.has(this.key)) return positionOf(parent.value, this.key)
    const [firstKey] = isFields(this.value) ? Object.keys(this.value) : []
    return firstKey === undefined ? parent.position : positionOf(this.value as object, firstKey)
  }

  /** @param problem continues a sentence that begins with the path. */
  describe(problem: string): string {
    const { position, path } = this
    const name = this.#origin.nameOf?.(path) ?? (path || 'the configuration')
    return `${position && `${position}: `}${name} ${problem}`
  }

  refuse(problem: string): never {
    throw this.#origin.createError(this.describe(problem))
  }

  /** Refuses the value, and states what it must be and what it is. */
  expect(expected: string): never {
    const { value } = this
    if (value === undefined) this.refuse(`is missing; it must be ${expected}`)
    const kind = Array.isArray(value) ? 'a list' : isFields(value) ? 'a mapping' : undefined
    const text = typeof value === 'string' ? quote(value) : String(value as number)
    this.refuse(`must be ${expected}, but it is ${value === null ? 'empty' : (kind ?? text)}`)
  }

  /** Refuses a setting that is present although it could have no effect. */
  refuseIfSet(reason: string): void {
    if (this.isSet && this.value !== null) this.refuse(`would have no effect, because ${reason}`)
  }

  /** Returns undefined if the value is absent. */
  optional<Result>(read: (field: this) => Result): Result | undefined {
    return this.isSet ? read(this) : undefined
  }

  /**
   * Like `optional`, but a section whose lines are all comments counts as absent. Do not use it
   * where absence removes a protection, as with `tls`.
   */
  section<Result>(read: (field: this) => Result): Result | undefined {
    return this.value === null ? undefined : this.optional(read)
  }

  /** Whether the mapping has this key, whatever its value is. */
  has(key: string): boolean {
    const fields = this.#fields()
    // An object from a user's module may inherit its properties.
    return Object.hasOwn(fields, key) || (key in fields && !(key in Object.prototype))
  }

  get(name: string): this {
    const fields = this.#fields()
    const { onRead, isLikeGo = false, isNullAbsent = isLikeGo } = this.#origin
    const mayDiffer = isLikeGo && !Object.hasOwn(fields, name)
    const key = (mayDiffer && Object.keys(fields).find((one) => one.toLowerCase() === name)) || name
    onRead?.(fields, key)
    const isAbsent = !this.has(key) || (isNullAbsent && fields[key] === null)
    return this.#createChild(isAbsent ? undefined : fields[key], key)
  }

  /** Refuses anything but a mapping. The other methods take an absent or null one as empty. */
  mapping(): this {
    return isFields(this.value) ? this : this.expect(aMapping)
  }

  /** The values of a mapping whose keys the user chooses. */
  entries(): this[] {
    return Object.keys(this.#fields()).map((key) => this.get(key))
  }

  /** The values of a mapping that may have only these keys. */
  keys<const Key extends string>(keys: readonly Key[]): Record<Key, this> {
    for (const field of this.entries()) field.checkKey(keys)
    return Object.fromEntries(keys.map((key) => [key, this.get(key)])) as Record<Key, this>
  }

  /** Refuses this value unless its own key is one of these. */
  checkKey(keys: readonly string[]): void {
    if (keys.includes(this.key)) return
    const longer = keys.find((key) => this.key.length > 2 && key.startsWith(this.key))
    this.refuse(`is not a known key; ${advise(this.key, keys, longer)}`)
  }

  /** A single value counts as a list of one, and null as an empty list. */
  list(): this[] {
    if (Array.isArray(this.value)) return this.items()
    return this.isSet && this.value !== null ? [this] : []
  }

  /** Like `list`, but refuses anything that is not a list. */
  items(expected: string = 'a list'): this[] {
    if (!Array.isArray(this.value)) this.expect(expected)
    return this.value.map((item, index) => this.#createChild(item, String(index)))
  }

  /** Like `text`, but refuses a number or a boolean. */
  string(): string {
    return typeof this.value === 'string' ? this.value : this.expect('text')
  }

  /** A number keeps its spelling, so that the version `1.10` does not become `1.1`. */
  text(fallback?: string): string {
    const { value = fallback } = this
    const isScalar = ['string', 'number', 'boolean'].includes(typeof value)
    if (!isScalar && !(value instanceof Literal)) this.expect('text')
    return String(value)
  }

  nonEmptyText(fallback?: string): string {
    return this.text(fallback) || this.refuse('must not be empty')
  }

  /** A name that can label a metric. */
  name(name: string = this.text()): string {
    if (namePattern.test(name)) return name
    this.refuse('needs a name of at most 200 letters, digits and the signs _ - . : /')
  }

  oneOf<const Choice extends string>(choices: readonly Choice[], fallback?: Choice): Choice {
    const text = this.text(fallback) as Choice
    if (choices.includes(text)) return text
    this.refuse(`cannot be ${quote(text)}; ${advise(text, choices)}`)
  }

  boolean(fallback: boolean): boolean {
    const value = this.value instanceof Literal ? this.value.toValue() : this.value
    if (value === undefined) return fallback
    return typeof value === 'boolean' ? value : this.expect('true or false')
  }

  number(min: number, max: number, fallback?: number): number {
    const { value = fallback } = this
    const exact = value instanceof Literal && value.isExact ? value.toValue() : value
    // Templates often put numbers in quotes.
    const isQuoted = typeof exact === 'string' && /^(0|[1-9]\d*)(\.\d+)?$/.test(exact)
    const number = isQuoted ? Number(exact) : exact
    if (typeof number === 'number' && number >= min && number <= max) return number
    this.expect(`a number from ${min} to ${max}`)
  }

  integer(min: number, max: number, fallback?: number): number {
    const number = this.number(min, max, fallback)
    return Number.isInteger(number) ? number : this.expect('a whole number')
  }

  /** A number of milliseconds, or a text with a unit such as `3s`. */
  durationMs(min: number, fallback: number): number {
    return this.#scaled('durationMs', min, longestTimerMs, fallback)
  }

  /** A number of bytes, or a text with a unit such as `16MiB`. */
  sizeBytes(min: number, max: number, fallback: number): number {
    return this.#scaled('sizeBytes', min, max, fallback)
  }

  #scaled(type: 'durationMs' | 'sizeBytes', min: number, max: number, fallback: number): number {
    if (typeof this.value !== 'string') return this.integer(min, max, fallback)
    let number: number
    try {
      number = parseSetting('it', { type, default: 0, summary: '' }, this.value) as number
    } catch (error) {
      this.refuse(`is invalid: ${messageOf(error)}`)
    }
    return number >= min && number <= max ? number : this.expect(`from ${min} to ${max}`)
  }

  #fields(): Readonly<Record<string, unknown>> {
    const value = this.value ?? {}
    return isFields(value) ? value : this.expect(aMapping)
  }

  /** The values inside a subclass's value belong to that subclass too. */
  #createChild(value: unknown, key: string): this {
    return new (this.constructor as typeof Field)(value, this.#origin, this, key) as this
  }
}

/** Names the most similar choice, or else all. */
export function advise(written: string, choices: readonly string[], best?: string): string {
  const inOtherCase = choices.find((one) => one.toLowerCase() === written.toLowerCase())
  const nearest = inOtherCase ?? best ?? nearestOf(written.slice(0, 200), choices)
  if (nearest !== undefined) return `did you mean ${quote(nearest)}?`
  return choices.length === 0 ? 'there are none' : `the choices are: ${choices.join(', ')}`
}

function quote(text: string): string {
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}...` : text)
}
