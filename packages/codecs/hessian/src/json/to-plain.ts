/** Converts an untyped Java value for code that expects what `JSON.parse` returns. */
import { types } from 'node:util'
import { ListCodec, MapCodec } from '../codecs/declared-collections.ts'
import { findDistantTime } from '../codecs/origins.ts'
import { findReplacedKind } from '../codecs/replaced-collections.ts'
import { plainWriter, untypedCodec } from '../codecs/untyped.ts'
import { refuse, toPublicError } from '../errors.ts'
import { JavaException } from '../java-exception.ts'
import { isPlainObject, type Codec, type JavaObject, type JavaType } from '../java-type.ts'
import type { HessianLimits } from '../limits.ts'
import { findSimpleJavaType, simpleTypes } from '../simple-types.ts'
import { Input } from '../stream/input.ts'
import { encodeHessian } from '../writer.ts'
import { mapItems, toBase64, Traversal } from './traversal.ts'

/**
 * Drops the class names from a value that was read without a type. A long becomes a number, and a
 * decimal, a date or a byte array becomes a string.
 *
 * @param name what an error calls the value.
 * @throws SETTEE_HESSIAN_BAD_VALUE for a long that a number cannot hold, a cycle, or a map whose keys
 *   cannot be property names; SETTEE_HESSIAN_LIMIT_EXCEEDED.
 */
export function javaValueToPlain(value: unknown, name = 'value', limits?: HessianLimits): unknown {
  try {
    return toPlain(value, new Traversal(limits))
  } catch (error) {
    throw toPublicError(error, name)
  }
}

/** All values of a stream share one limit, because each of them may refer to the same large part. */
const traversals = new WeakMap<Input, Traversal>()

export const plainCodec: Codec = {
  read(input) {
    const traversal = traversals.get(input) ?? new Traversal(input.limits)
    traversals.set(input, traversal)
    return toPlain(untypedCodec.read(input), traversal)
  },
  write: (output, value) => plainWriter.write(output, value),
}

function toPlain(value: unknown, traversal: Traversal): unknown {
  return traversal.visit(value, () => convert(value, traversal))
}

function convert(value: unknown, traversal: Traversal): unknown {
  const convertPart = (part: unknown): unknown => toPlain(part, traversal)
  if (typeof value === 'bigint') {
    if (Number.isSafeInteger(Number(value))) return Number(value)
    throw refuse(
      value,
      'a JavaScript number cannot hold it; declare the Java type, or send a string',
    )
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return mapItems(value, convertPart)
  if (types.isDate(value)) {
    const distantMs = findDistantTime(value)
    return distantMs === undefined ? value.toISOString() : formatDistant(distantMs, traversal)
  }
  if (types.isUint8Array(value)) return toBase64(value)
  if (types.isMap(value)) return traversal.mapFields(toNamedEntries(value), convertPart)
  if (value instanceof JavaException) {
    return convert({ ...value.fields, message: value.javaMessage }, traversal)
  }
  const { $class: className = '', ...fields } = value as Partial<JavaObject>
  if (isPlainObject(value) && Object.hasOwn(value, '$')) {
    const content = value['$']
    const isDistantDate = className === 'java.util.Date' && typeof content === 'bigint'
    return isDistantDate ? formatDistant(content, traversal) : convert(content, traversal)
  }
  const replacedKind = findReplacedKind(className)
  const codec = replacedKind ? collectionCodecs[replacedKind] : findValueClass(className)?.codec
  if (codec === undefined) return traversal.mapFields(Object.entries(fields), convertPart)
  return convert(readAs(codec, value, traversal), traversal)
}

const collectionCodecs = {
  list: new ListCodec('java.util.List', untypedCodec),
  map: new MapCodec('java.util.Map', { key: untypedCodec, element: untypedCodec }, false),
}

/** An `Instant` has the range that a `Date` lacks. */
function formatDistant(timeMs: bigint, traversal: Traversal): unknown {
  const millis = ((timeMs % 1000n) + 1000n) % 1000n
  const fields = { seconds: (timeMs - millis) / 1000n, nanos: Number(millis) * 1e6 }
  return convert({ $class: 'com.caucho.hessian.io.java8.InstantHandle', ...fields }, traversal)
}

function readAs(codec: Codec, value: object, traversal: Traversal): unknown {
  const bytes = encodeHessian(value, 'sofa4', undefined, traversal.limits)
  traversal.countBytes(bytes.length)
  return codec.read(new Input(bytes, 0, bytes.length, 'sofa4', traversal.limits))
}

function findValueClass(className: string): JavaType | undefined {
  const [, isTime, name] = /com\.caucho\.hessian\.io\.(java8\.)?(\w+)Handle$/.exec(className) ?? []
  if (name === 'Locale') return simpleTypes.locale
  if (name === undefined) return findSimpleJavaType(className)
  return findSimpleJavaType(`java.${isTime === undefined ? 'lang' : 'time'}.${name}`)
}

function toNamedEntries(map: ReadonlyMap<unknown, unknown>): Map<string, unknown> {
  const entries = new Map<string, unknown>()
  for (const [key, value] of map) {
    const isScalar = typeof key !== 'object' || key === null
    const name = isScalar ? String(key as string | number | bigint | boolean | null) : undefined
    if (name === undefined || entries.has(name)) {
      throw refuse(map, 'one of its keys cannot be the name of a property; declare the Java type')
    }
    entries.set(name, value)
  }
  return entries
}
