/**
 * The bytes of frames, records and snapshots, each declared once for both directions.
 *
 *     uint     7 bits a byte, the lowest first; the high bit says that more follow
 *     text     length (2 bytes), UTF-8           bytes    uint length, the bytes
 *     list     uint count, the items             struct   its fields in the order of declaration
 */
import { assert } from '../assert.ts'
import { defineErrors } from '../errors.ts'
import { refuseNewerVersion } from './stored-format.ts'

const fieldError = defineErrors({
  SETTEE_FIELD_FORMAT: {
    retryable: false,
    summary: 'Bytes are in a form that this release does not read.',
  },
})

/** What is needed of the `ByteWriter` of `@settee/wire`. */
export interface FieldWriter {
  readonly length: number
  u8(value: number): void
  u16(value: number): void
  patchU16(at: number, value: number): void
  /** @returns the number of bytes written. */
  utf8(value: string): number
  raw(value: Uint8Array): void
}

/** What is needed of its `ByteReader`, which throws rather than read beyond its end. */
export interface FieldReader {
  u8(): number
  u16(): number
  utf8(sizeBytes: number): string
  raw(sizeBytes: number): Uint8Array
}

export interface Field<Value> {
  write(writer: FieldWriter, value: Value): void
  /** @throws SETTEE_FIELD_FORMAT, and what the reader throws. */
  read(reader: FieldReader): Value
}

export type ValueOf<One> = One extends Field<infer Value> ? Value : never

/** A safe integer that is not negative. */
export const uint: Field<number> = {
  write(writer, value) {
    assert(Number.isSafeInteger(value) && value >= 0, 'a uint is whole and not negative')
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) writer.u8(rest | 128)
    writer.u8(rest)
  },
  read(reader) {
    let value = 0
    for (let weight = 1; weight < 2 ** 53; weight *= 128) {
      const byte = reader.u8()
      value += (byte & 127) * weight
      if (byte < 128 && Number.isSafeInteger(value)) return value
    }
    throw fieldError('SETTEE_FIELD_FORMAT', 'a number has more than 53 bits')
  },
}

export const flag: Field<boolean> = oneOf([false, true])

/** Of at most 65,535 bytes; a longer one is a bug of who writes it. */
export const text: Field<string> = {
  write(writer, value) {
    const start = writer.length
    writer.u16(0)
    if (value === '') return
    const sizeBytes = writer.utf8(value)
    assert(sizeBytes < 2 ** 16, 'a text is checked or cut before it is written')
    writer.patchU16(start, sizeBytes)
  },
  read(reader) {
    const sizeBytes = reader.u16()
    return sizeBytes === 0 ? '' : reader.utf8(sizeBytes)
  },
}

/** What is read is a view into the reader's chunk. */
export const bytes: Field<Uint8Array> = {
  write(writer, value) {
    uint.write(writer, value.length)
    writer.raw(value)
  },
  read: (reader) => reader.raw(uint.read(reader)),
}

/** One byte: its place in `values`, to whose end new ones are added. */
export function oneOf<const Value>(values: readonly Value[]): Field<Value> {
  return {
    write: (writer, value) => writer.u8(values.indexOf(value)),
    read(reader) {
      const index = reader.u8()
      if (index < values.length) return values[index]!
      const message = `kind ${index} is unknown; a newer release of Settee has written it`
      throw fieldError('SETTEE_FIELD_FORMAT', message)
    },
  }
}

/** One byte at the start of a format: its version minus one. `newest` is the highest that is read. */
export function formatVersion(what: string, newest: number): Field<number> {
  return {
    write: (writer, version) => writer.u8(version - 1),
    read(reader) {
      const version = reader.u8() + 1
      refuseNewerVersion(what, version, newest, (message, options) =>
        fieldError('SETTEE_FIELD_FORMAT', message, options),
      )
      return version
    },
  }
}

export function list<Item>(item: Field<Item>, maxCount = Infinity): Field<readonly Item[]> {
  return {
    write(writer, items) {
      uint.write(writer, items.length)
      for (const one of items) item.write(writer, one)
    },
    read(reader) {
      const count = uint.read(reader)
      if (count > maxCount) throw fieldError('SETTEE_FIELD_FORMAT', `a list has ${count} items`)
      const items: Item[] = []
      while (items.length < count) items.push(item.read(reader))
      return items
    },
  }
}

export function struct<Value extends object>(fields: {
  readonly [Name in keyof Value]: Field<Value[Name]>
}): Field<Readonly<Value>> {
  const names = Object.keys(fields) as (keyof Value)[]
  const types = names.map((name) => fields[name])
  // A copy of it has all its properties at once, and needs no new shape for each.
  const blank = Object.fromEntries(names.map((name) => [name, undefined])) as Value
  return {
    write(writer, value) {
      for (let i = 0; i < names.length; i++) types[i]!.write(writer, value[names[i]!])
    },
    read(reader) {
      const value = { ...blank }
      for (let i = 0; i < names.length; i++) value[names[i]!] = types[i]!.read(reader)
      return value
    },
  }
}

/** A flag, and the value if that is set. */
export function optional<Value>(field: Field<Value>): Field<Value | undefined> {
  return {
    write(writer, value) {
      flag.write(writer, value !== undefined)
      if (value !== undefined) field.write(writer, value)
    },
    read: (reader) => (flag.read(reader) ? field.read(reader) : undefined),
  }
}
