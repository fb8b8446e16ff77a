/** The codecs of primitives, strings, byte arrays and dates. A number is converted only if exact. */
import { types } from 'node:util'
import { refuse } from '../errors.ts'
import type { Codec } from '../java-type.ts'
import { Token } from '../stream/dialect.ts'
import type { Input } from '../stream/input.ts'
import { createDistantDate, findDistantTime } from './origins.ts'

/** Classes that hold nothing but one number or one date. */
const numberHolder = /^(com\.alibaba\.)?com\.caucho\.hessian\.io\.(Byte|Short|Float)Handle$/
const dateHolder = /^java\.sql\.(Timestamp|Date|Time)$/

/** Reads the only field of an object whose class matches `holder`. */
function readHeld(input: Input, holder: RegExp, codec: Codec, expected: string): unknown {
  const definition = input.peekClass()
  if (definition?.fieldNames.length !== 1 || !holder.test(definition.className)) {
    throw input.mismatch(expected)
  }
  const shared = input.readShared(input.peek(), codec)
  if (shared !== undefined) return shared
  input.openObject()
  const value = codec.read(input)
  input.close()
  return value
}

function readNumber(input: Input, codec: Codec, name: string): number | bigint {
  const token = input.peek()
  if (token === Token.int) return input.readInt()
  if (token === Token.long) return input.readLong()
  if (token === Token.double) return input.readDouble()
  return readHeld(input, numberHolder, codec, `a Java ${name}`) as number | bigint
}

function integerCodec(name: string, bits: number): Codec {
  const shift = 32 - bits
  const limit = 2 ** (bits - 1)
  const reason = `a Java ${name} is a whole number from ${-limit} to ${limit - 1}`
  const codec: Codec = {
    read(input) {
      const value = input.peek() === Token.int ? input.readInt() : readNumber(input, codec, name)
      const number = Number(value)
      const whole = (number << shift) >> shift
      if (whole !== number) throw refuse(value, reason)
      return whole
    },
    write(output, value) {
      if (typeof value !== 'number' || (value << shift) >> shift !== value) {
        throw refuse(value, typeof value === 'bigint' ? `${reason}, given as a number` : reason)
      }
      output.writeInt(value)
    },
  }
  return codec
}

export const byteCodec: Codec = integerCodec('byte', 8)
export const shortCodec: Codec = integerCodec('short', 16)
export const intCodec: Codec = integerCodec('int', 32)

const longReason = 'a Java long is a bigint from -(2n ** 63n) to 2n ** 63n - 1n'

export const longCodec: Codec = {
  read(input) {
    if (input.peek() === Token.long) return input.readLong()
    const value = readNumber(input, longCodec, 'long')
    if (typeof value === 'number' && !Number.isSafeInteger(value)) throw refuse(value, longReason)
    return BigInt(value)
  },
  write(output, value) {
    if (typeof value !== 'bigint' || BigInt.asIntN(64, value) !== value) {
      throw refuse(value, longReason)
    }
    output.writeLong(value)
  },
}

export const doubleCodec: Codec = {
  read(input) {
    if (input.peek() === Token.double) return input.readDouble()
    const value = readNumber(input, doubleCodec, 'double')
    if (typeof value === 'bigint' && BigInt(Number(value)) !== value) {
      throw refuse(value, 'a Java double cannot hold all its digits')
    }
    return Number(value)
  },
  write(output, value) {
    if (typeof value !== 'number') throw refuse(value, 'a Java double is a number')
    output.writeDouble(value)
  },
}

/** Returns the shortest decimal for the float nearest to `value`: 1.1, not 1.100000023841858. */
function shortestFloat(value: number): number {
  const float = Math.fround(value)
  if (float === 0 || !Number.isFinite(float)) return float
  for (let digits = 1; ; digits++) {
    const decimal = Number(float.toPrecision(digits))
    if (Math.fround(decimal) === float) return decimal
  }
}

/** A float is given by its exact value, or by a decimal that is that value rounded. */
function checkFloat(value: unknown): number {
  if (typeof value !== 'number') throw refuse(value, 'a Java float is a number')
  const float = Math.fround(value)
  if (Object.is(float, value)) return value
  for (let digits = 1; digits <= 9; digits++) {
    if (Number(float.toPrecision(digits)) === value) return value
  }
  throw refuse(value, `the nearest Java float is ${shortestFloat(value)}; use Math.fround()`)
}

export const floatCodec: Codec = {
  read: (input) => shortestFloat(checkFloat(doubleCodec.read(input))),
  write: (output, value) => output.writeDouble(Math.fround(checkFloat(value))),
}

/** hessian-lite writes a Float, unlike a float, as the double that has the same decimal digits. */
export const boxedFloatCodec: Codec = {
  read: (input) => floatCodec.read(input),
  write(output, value) {
    if (output.dialect === 'dubbo') output.writeDouble(shortestFloat(checkFloat(value)))
    else floatCodec.write(output, value)
  },
}

export const booleanCodec: Codec = {
  read(input) {
    if (input.peek() !== Token.boolean) throw input.mismatch('a Java boolean')
    return input.bytes[input.offset++] === 0x54
  },
  write(output, value) {
    if (typeof value !== 'boolean') throw refuse(value, 'a Java boolean is true or false')
    output.writeBoolean(value)
  },
}

export const stringCodec: Codec = {
  read(input) {
    const tag = input.peekByte()
    if (tag < 0x20) {
      input.offset++
      return input.readChars(tag)
    }
    if (input.peek() !== Token.string) throw input.mismatch('a Java String')
    return input.readString()
  },
  write(output, value) {
    if (typeof value !== 'string') throw refuse(value, 'a Java String is a string')
    output.writeString(value)
  },
}

function checkChar(value: unknown): string {
  if (typeof value === 'string' && value.length === 1) return value
  throw refuse(value, 'a Java char is a string of length 1')
}

export const charCodec: Codec = {
  read: (input) => checkChar(stringCodec.read(input)),
  write: (output, value) => output.writeString(checkChar(value)),
}

export const bytesCodec: Codec = {
  read(input) {
    if (input.peek() !== Token.bytes) throw input.mismatch('a Java byte[]')
    return input.readBytes()
  },
  write(output, value) {
    if (!types.isUint8Array(value)) throw refuse(value, 'a Java byte[] is a Uint8Array')
    output.writeBytes(value)
  },
}

export const dateCodec: Codec = {
  read(input) {
    if (input.peek() !== Token.date) return readHeld(input, dateHolder, dateCodec, 'a Java Date')
    const timeMs = input.readDate()
    return typeof timeMs === 'number' ? new Date(timeMs) : createDistantDate(timeMs)
  },
  write(output, value) {
    const timeMs = value instanceof Date || types.isDate(value) ? value.getTime() : Number.NaN
    if (Number.isNaN(timeMs)) throw refuse(value, 'a Java Date is a valid Date')
    const distantMs = findDistantTime(value as Date)
    if (distantMs === undefined) output.writeDate(timeMs)
    else output.writeDistantDate(distantMs)
  },
}

/** Java sends null as the result of a `void` method. */
export const voidCodec: Codec = {
  read: (input) => input.skip(),
  write: (output) => output.writeNull(),
}

export function nullableCodec(inner: Codec): Codec {
  return {
    read: (input) => (input.skipNull() ? null : inner.read(input)),
    write(output, value) {
      if (value === null || value === undefined) output.writeNull()
      else inner.write(output, value)
    },
  }
}
