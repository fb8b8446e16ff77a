/** Parses JSON text as a Java value. Numbers are converted from their digits, never through a double. */
import { isFields, Literal, messageOf, nearestOf, parseExactJson } from '@settee/kit/internal'
import { fallbackOf } from '../codecs/beans.ts'
import { createDistantDate, findDistantTime } from '../codecs/origins.ts'
import { hessianError, quote, refuse, Refusal, toPublicError, within } from '../errors.ts'
import { exceptionFromWire, type JavaException } from '../java-exception.ts'
import {
  findJavaMember,
  resolveJavaType,
  setProperty,
  type JavaFields,
  type JavaObject,
  type JavaType,
} from '../java-type.ts'
import { java } from '../java.ts'
import { findSimpleJavaType } from '../simple-types.ts'
import { checkJavaValue } from '../writer.ts'
import { javaValueToPlain } from './to-plain.ts'
import { mapFields, mapItems } from './traversal.ts'

type Fields = Readonly<Record<string, unknown>>

/**
 * Parses what `javaValueToJson` prints, or what a user has typed. A long or a decimal may be a number
 * or a string. Without a type, `1` is an int, `1.0` a double and `3000000000` a long.
 *
 * @param name what an error calls the value.
 * @throws SETTEE_HESSIAN_BAD_VALUE, also for a field that the type does not have.
 */
export function javaValueFromJson<Value = unknown>(
  text: string,
  type?: JavaType<Value>,
  name = 'value',
): Value {
  return convertChecked(parse(text, name), type ?? java.object, name) as Value
}

/** Parses a JSON array with one item for each type, such as the arguments of a method. */
export function javaValuesFromJson(
  text: string,
  types: readonly JavaType[],
  name = 'arguments',
): unknown[] {
  const items = parse(text, name)
  if (!Array.isArray(items) || items.length !== types.length) {
    throw toPublicError(new Refusal(`must be a JSON array of length ${types.length}`), name)
  }
  return types.map((type, index) => convertChecked(items[index], type, `${name}[${index}]`))
}

function parse(text: string, name: string): unknown {
  try {
    return parseExactJson(text, name, (literal) => literal)
  } catch (cause) {
    throw hessianError('SETTEE_HESSIAN_BAD_VALUE', messageOf(cause), { cause })
  }
}

/** The conversion passes on what it cannot convert, and the check then refuses it with its path. */
function convertChecked(json: unknown, type: JavaType, name: string): unknown {
  try {
    const value = fromJson(json, type)
    checkJavaValue(value, type, name)
    return value
  } catch (error) {
    throw toPublicError(error, name)
  }
}

function fromJson(json: unknown, declared: JavaType): unknown {
  const type = resolveJavaType(declared)
  const { kind, element } = type
  if (type.className === 'void') return undefined
  if (json === null) return null
  if (type === java.plain) return javaValueToPlain(untypedFromJson(json))
  if (kind === 'object') return untypedFromJson(json)
  if (kind === 'map') return mapFromJson(json, type)
  if (element !== undefined && Array.isArray(json)) {
    const items = mapItems(json, (item) => fromJson(item, element))
    if (kind !== 'set') return items
    if (new Set(items).size < items.length) throw new Refusal('has an item twice, but it is a set')
    return new Set(items)
  }
  if (!isFields(json)) return scalarFromJson(json, type.className)
  if (kind === 'bean') return beanFromJson(json, type)
  if (kind === 'exception') {
    const declared = (type.members ?? [type]).find((one) => one.className === json['$class'])
    return exceptionFromJson(json, declared?.fields)
  }
  const member = findJavaMember(type, json['$class'])
  return member === undefined ? json : beanFromJson(json, member)
}

const isNumber = (json: unknown): boolean => typeof json === 'number' || json instanceof Literal
const bigintClass = /^(long|java\..*\.(Long|BigInteger|AtomicLong))$/
const floatingClass = /^(float|double|java\.lang\.(Float|Double))$/
const dateClass = /^java\.(util\.Date|sql\.\w+)$/
const dateText = /^((?:[+-]\d\d)?\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d{1,3}0*)?)?(Z|[+-]\d\d:\d\d)$/

function scalarFromJson(json: unknown, className: string): unknown {
  if (typeof json !== 'string' && !isNumber(json)) return json
  const text = String(json)
  if (className === 'java.math.BigDecimal') return text
  if (bigintClass.test(className) && /^-?\d+(\.0+)?$/.test(text)) {
    return BigInt(text.replace(/\.0+$/, ''))
  }
  if (dateClass.test(className)) return dateFromJson(text)
  if (floatingClass.test(className) && /^(NaN|-?Infinity|-0)$/.test(text)) return Number(text)
  if (className === '[B' && typeof json === 'string') return bytesFromJson(json)
  if (!(json instanceof Literal)) return json
  if (json.isExact) return Number(text)
  throw new Refusal(`is ${text.slice(0, 100)}, but a Java ${className} cannot hold all its digits`)
}

function dateFromJson(text: string): Date {
  if (/^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) {
    const isInRange = Math.abs(Number(text)) <= 8.64e15
    return isInRange ? new Date(Number(text)) : createDistantDate(BigInt(text))
  }
  // `Date` would move 30 February to March, drop microseconds, and use the local time zone.
  const day = dateText.exec(text)?.[1]
  if (day !== undefined && new Date(day).toJSON()?.startsWith(day)) return new Date(text)
  throw refuse(text, 'a Java Date is a time in ms with an offset, such as "2026-01-31T09:30:00Z"')
}

function bytesFromJson(text: string): Buffer {
  const bytes = Buffer.from(text, 'base64')
  if (bytes.toString('base64') === text.padEnd(Math.ceil(text.length / 4) * 4, '=')) return bytes
  throw refuse(text, 'a Java byte[] is a string in Base64')
}

function beanFromJson(json: Fields, { className, fields = {} }: JavaType): Fields {
  const bean = mapFields(Object.entries(json), (value, name) => {
    if (name === '$class') return value
    if (Object.hasOwn(fields, name)) return fromJson(value, fields[name] as JavaType)
    const nearest = nearestOf(name, Object.keys(fields))
    const advice = nearest === undefined ? '' : `; did you mean ${nearest}?`
    throw new Refusal(`is not a field of ${quote(className)}${advice}`)
  })
  for (const [name, type] of Object.entries(fields)) {
    if (Object.hasOwn(bean, name)) continue
    if (fallbackOf(type) === null) setProperty(bean, name, null)
    else throw within(new Refusal(`is missing, but a Java ${type.className} is required`), name)
  }
  return bean
}

function objectFromJson(json: Fields, fields: JavaFields = {}): JavaObject {
  return mapFields(Object.entries(json), (value, name) =>
    fromJson(value, Object.hasOwn(fields, name) ? (fields[name] as JavaType) : java.object),
  ) as JavaObject
}

function exceptionFromJson(json: Fields, fields: JavaFields | undefined): JavaException {
  if (typeof json['$class'] !== 'string') {
    throw within(refuse(json['$class'], 'it must be the class name of the exception'), '$class')
  }
  const object = objectFromJson(json, fields)
  if (object['cause'] === null) object['cause'] = object
  return exceptionFromWire(object, fields)
}

/** A map is an object, or an array of pairs. */
function mapFromJson(json: unknown, type: Omit<JavaType, 'kind' | 'codec'>): unknown {
  const { key = java.object, element = java.object } = type
  let entries: (readonly [unknown, unknown])[]
  if (Array.isArray(json)) {
    entries = mapItems(json, (pair) => {
      if (!Array.isArray(pair) || pair.length !== 2) throw new Refusal('must be [key, value]')
      return [fromJson(pair[0], key), fromJson(pair[1], element)]
    })
  } else if (isFields(json)) {
    const isIntKey = /^java\.lang\.(Integer|Short|Byte)$/.test(key.className)
    const pairs = mapFields(Object.entries(json), (value, name) => [
      fromJson(isIntKey && /^-?\d+$/.test(name) ? Number(name) : name, key),
      fromJson(value, element),
    ])
    entries = Object.values(pairs) as [unknown, unknown][]
  } else return scalarFromJson(json, type.className)
  const map = new Map(entries)
  if (map.size < entries.length) throw new Refusal('has a key twice')
  const hasStringKeys = entries.every(([name]) => typeof name === 'string')
  return type.isPlainObject === true && hasStringKeys ? Object.fromEntries(map) : map
}

function untypedFromJson(json: unknown): unknown {
  if (isNumber(json)) return untypedNumber(json)
  if (Array.isArray(json)) return mapItems(json, untypedFromJson)
  if (!isFields(json)) return json
  const { $class: className, $: content, $entries: entries } = json
  const size = Object.keys(json).length
  if (className === undefined) {
    return mapFromJson(size === 1 && entries !== undefined ? entries : json, java.object)
  }
  if (typeof className !== 'string') return json
  if (size === 2 && Array.isArray(entries)) {
    return { $class: className, $: mapFromJson(entries, java.object) }
  }
  if (content === undefined) {
    const isThrowable = 'detailMessage' in json && 'stackTrace' in json
    return isThrowable ? exceptionFromJson(json, undefined) : objectFromJson(json)
  }
  if (size > 2) throw new Refusal('has "$" and other fields; remove one or the other')
  return taggedFromJson(className, content)
}

function taggedFromJson(className: string, content: unknown): unknown {
  if (isFields(content) || Array.isArray(content)) {
    return { $class: className, $: untypedFromJson(content) }
  }
  if (findSimpleJavaType(className) === undefined) {
    throw within(
      refuse(className, 'only a primitive or a value class can have a single value'),
      '$class',
    )
  }
  const value = scalarFromJson(content, className)
  const distantMs = value instanceof Date ? findDistantTime(value) : undefined
  if (distantMs !== undefined && className === 'java.util.Date') {
    return { $class: className, $: distantMs }
  }
  const isBare =
    (className === 'long' && typeof value === 'bigint') ||
    (className === 'double' && typeof value === 'number' && (value | 0) !== value) ||
    (className === 'java.util.Date' && value instanceof Date) ||
    value instanceof Uint8Array
  return isBare ? value : { $class: className, $: value }
}

function untypedNumber(json: unknown): unknown {
  if (!/^-?\d+$/.test(String(json))) return taggedFromJson('double', json)
  const value = BigInt(String(json))
  return BigInt.asIntN(32, value) === value ? Number(value) : value
}
