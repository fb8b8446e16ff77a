/**
 * Binary field codecs for frames, records and snapshots. One declaration both encodes and decodes.
 *
 *     uint     7 bits per byte, lowest first; the high bit means that more follow
 *     text     length (2 bytes), UTF-8           bytes    uint length, the bytes
 *     list     uint count, the items             struct   its fields in the order of declaration
 */
import { assert } from '../assert.ts'
import { defineErrors } from '../errors.ts'
import { refuseNewerVersion } from './stored-format.ts'

const fieldError = defineErrors({
  SETTEE_FIELD_FORMAT: {
    retryable: false,
    summary: 'The bytes have a format that this release cannot read.',
  },
})

/** The subset of `ByteWriter` of the package `wire` that fields use. */
export interface FieldWriter {
  readonly length: number
  u8(value: number): void
  u16(value: number): void
  patchU16(at: number, value: number): void
  /** @returns the number of bytes written. */
  utf8(value: string): number
  raw(value: Uint8Array): void
}

/** The subset of `ByteReader` that fields use. It must throw instead of reading beyond its end. */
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

export type ValueOf<FieldType> = FieldType extends Field<infer Value> ? Value : never

/** A safe integer that is not negative. */
export const uint: Field<number> = {
  write(writer, value) {
    assert(
      Number.isSafeInteger(value) && value >= 0,
      'a uint must be a safe integer and not negative',
    )
    let low = value | 0
    if (value >= 2 ** 28) {
      // Times and tokens are this large. The rest after four bytes fits into a small integer.
      writer.u16(0x8080 | ((low & 127) << 8) | ((low >> 7) & 127))
      writer.u16(0x8080 | (((low >> 14) & 127) << 8) | ((low >> 21) & 127))
      low = (value / 2 ** 28) | 0
    }
    for (; low >= 128; low >>= 7) writer.u8(low | 128)
    writer.u8(low)
  },
  read(reader) {
    const first = reader.u8()
    if (first < 128) return first
    let value = first & 127
    for (let weight = 128; weight < 2 ** 53; weight *= 128) {
      const byte = reader.u8()
      value += (byte & 127) * weight
      if (byte < 128 && Number.isSafeInteger(value)) return value
    }
    throw fieldError('SETTEE_FIELD_FORMAT', 'a number has more than 53 bits')
  },
}

export const flag: Field<boolean> = oneOf([false, true])

/** A string of at most 65,535 bytes. Writing a longer one is a bug in the caller. */
export const text: Field<string> = {
  write(writer, value) {
    const start = writer.length
    writer.u16(0)
    if (value === '') return
    const sizeBytes = writer.utf8(value)
    assert(
      sizeBytes < 2 ** 16,
      'a text must be checked or truncated to 65,535 bytes before it is written',
    )
    writer.patchU16(start, sizeBytes)
  },
  read(reader) {
    const sizeBytes = reader.u16()
    return sizeBytes === 0 ? '' : reader.utf8(sizeBytes)
  },
}

/** A byte string. The decoded value is a view into the reader's chunk. */
export const bytes: Field<Uint8Array> = {
  write(writer, value) {
    uint.write(writer, value.length)
    writer.raw(value)
  },
  read: (reader) => reader.raw(uint.read(reader)),
}

/** An enum, stored as one byte: its index in `values`. Add new values only at the end. */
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

/**
 * The first byte of a format, which holds its version minus one. `newestVersion` is the highest
 * version that can be read.
 */
export function formatVersion(formatName: string, newestVersion: number): Field<number> {
  return {
    write: (writer, version) => writer.u8(version - 1),
    read(reader) {
      const version = reader.u8() + 1
      refuseNewerVersion(formatName, version, newestVersion, (message, options) =>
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
  const entries = Object.entries<Field<unknown>>(fields)
  let built: Field<Struct> | undefined
  // A process uses few of the structs that it declares, so each is built at its first use.
  const build = (): Field<Struct> => (built ??= Object.assign(field, buildStruct(entries)))
  const field: Field<Struct> = {
    write: (writer, value) => build().write(writer, value),
    read: (reader) => build().read(reader),
  }
  return field as Field<Readonly<Value>>
}

type Struct = Readonly<Record<string, unknown>>

/**
 * Generates the code, so that each field has its own call site, which V8 can inline. The source has
 * only the declared names. Where generating code is forbidden, loops do the same work.
 */
function buildStruct(entries: readonly (readonly [string, Field<unknown>])[]): Field<Struct> {
  const keys = entries.map(([name]) => JSON.stringify(name))
  const writes = keys.map((key, i) => `f${i}.write(writer, value[${key}])`)
  const reads = keys.map(
    (key, i) => `${key === '"__proto__"' ? `[${key}]` : key}: f${i}.read(reader)`,
  )
  const source = `return { write(writer, value) { ${writes.join()} }, read: (reader) => ({ ${reads.join()} }) }`
  try {
    // oxlint-disable-next-line typescript/no-implied-eval
    const create = new Function(...keys.map((_, i) => `f${i}`), source)
    return create(...entries.map(([, type]) => type)) as Field<Struct>
  } catch (error) {
    if (!(error instanceof EvalError)) throw error
    return {
      write: (writer, value) => entries.forEach(([name, type]) => type.write(writer, value[name])),
      read: (reader) =>
        Object.fromEntries(entries.map(([name, type]) => [name, type.read(reader)])),
    }
  }
}

/** A flag, followed by the value if the flag is set. */
export function optional<Value>(field: Field<Value>): Field<Value | undefined> {
  return {
    write(writer, value) {
      flag.write(writer, value !== undefined)
      if (value !== undefined) field.write(writer, value)
    },
    read: (reader) => (flag.read(reader) ? field.read(reader) : undefined),
  }
}
