/** Prints a Java value as JSON from which `javaValueFromJson` restores it. */
import { types } from 'node:util'
import { findDistantTime, listJavaEntries } from '../codecs/origins.ts'
import { toPublicError } from '../errors.ts'
import { exceptionToWire, JavaException } from '../java-exception.ts'
import { findJavaMember, isPlainObject, resolveJavaType } from '../java-type.ts'
import type { JavaFields, JavaType } from '../java-type.ts'
import { java } from '../java.ts'
import type { HessianLimits } from '../limits.ts'
import { decodeHessian } from '../reader.ts'
import { findSimpleJavaType } from '../simple-types.ts'
import { checkJavaValue, encodeHessian } from '../writer.ts'
import { mapItems, toBase64, Traversal } from './traversal.ts'

type Fields = Record<string, unknown>

/**
 * Returns JSON text in which longs and decimals are strings, so that every parser keeps their digits.
 * A part that occurs twice is printed twice.
 *
 * @param name what an error calls the value.
 * @throws SETTEE_HESSIAN_BAD_VALUE, also for a cycle; SETTEE_HESSIAN_LIMIT_EXCEEDED.
 */
export function javaValueToJson(
  value: unknown,
  type: JavaType = java.object,
  name = 'value',
  limits?: HessianLimits,
): string {
  checkJavaValue(value, type, name, limits)
  try {
    return JSON.stringify(toJson(value, type, new Traversal(limits)))
  } catch (error) {
    throw toPublicError(error, name)
  }
}

function toJson(value: unknown, type: JavaType, traversal: Traversal): unknown {
  return traversal.visit(value, () =>
    value === null || value === undefined ? null : convert(value, resolveJavaType(type), traversal),
  )
}

function convert(value: {}, type: JavaType, traversal: Traversal): unknown {
  const { kind, element = java.object, key = java.object } = type
  const object = value as Fields
  if (value instanceof JavaException) return exceptionToJson(value, type, traversal)
  if (type === java.plain)
    return untypedToJson(
      decodeHessian(encodeHessian(value, 'sofa4', type), 'sofa4') as {},
      traversal,
    )
  if (kind === 'object') return untypedToJson(value, traversal)
  if (kind === 'bean') return beanToJson(object, type, traversal)
  if (kind === 'subclasses') {
    const { $class } = object
    const fields = beanToJson(object, findJavaMember(type, $class) as JavaType, traversal)
    return $class === undefined ? fields : { $class, ...fields }
  }
  if (kind === 'map') return mapToJson(value, key, element, traversal)
  if (type.element === undefined) return scalarToJson(value)
  return mapItems(value as unknown[], (item) => toJson(item, element, traversal))
}

function scalarToJson(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value)
  if (Object.is(value, -0)) return '-0'
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  if (types.isDate(value)) return findDistantTime(value)?.toString() ?? value.toISOString()
  return types.isUint8Array(value) ? toBase64(value) : value
}

function beanToJson(bean: Fields, { fields = {} }: JavaType, traversal: Traversal): Fields {
  return traversal.mapFields(Object.entries(fields), (type, name) => {
    const isInherited = name in Object.prototype && !Object.hasOwn(bean, name)
    return toJson(isInherited ? null : bean[name], type as JavaType, traversal)
  })
}

function objectToJson(object: Fields, fields: JavaFields, traversal: Traversal): Fields {
  return traversal.mapFields(Object.entries(object), (value, name) =>
    toJson(
      value,
      Object.hasOwn(fields, name) ? (fields[name] as JavaType) : java.object,
      traversal,
    ),
  )
}

function exceptionToJson(exception: JavaException, type: JavaType, traversal: Traversal): Fields {
  const { object, fieldTypes } = exceptionToWire(exception)
  const declared = (type.members ?? [type]).find(({ className }) => className === object.$class)
  const fields = object['cause'] === object ? { ...object, cause: null } : object
  return objectToJson(fields, fieldTypes ?? declared?.fields ?? {}, traversal)
}

/** Returns an object if that keeps the keys and their order, and otherwise an array of pairs. */
function mapToJson(map: {}, key: JavaType, element: JavaType, traversal: Traversal): unknown {
  const entries = types.isMap(map) ? [...map] : listJavaEntries(map)
  if (entries.every(([name]) => typeof name === 'string' && !/^(\d+|\$.*)$/s.test(name))) {
    const fields = entries as [string, unknown][]
    return traversal.mapFields(fields, (value) => toJson(value, element, traversal))
  }
  return mapItems(entries, ([name, value]) => [
    toJson(name, key, traversal),
    toJson(value, element, traversal),
  ])
}

function untypedToJson(value: {}, traversal: Traversal): unknown {
  const tagged = (type: JavaType, content: unknown): Fields => ({
    $class: type.className,
    $: toJson(type.className === 'double' ? content : scalarToJson(content), type, traversal),
  })
  if (typeof value === 'bigint') return tagged(java.long, value)
  if (typeof value === 'number') {
    const isAmbiguous = Number.isInteger(value)
      ? !Object.is(value | 0, value)
      : !Number.isFinite(value)
    return isAmbiguous ? tagged(java.double, value) : value
  }
  if (typeof value !== 'object') return value
  if (types.isDate(value)) return tagged(java.date, value)
  if (types.isUint8Array(value)) return tagged(java.bytes, value)
  if (!isPlainObject(value) || !Object.hasOwn(value, '$class')) {
    return collectionToJson(types.isSet(value) ? 'java.util.HashSet' : '', value, traversal)
  }
  if (!Object.hasOwn(value, '$')) return objectToJson(value, {}, traversal)
  const { $class: className, $: content } = value as { $class: string; $: object }
  const isCollection = Array.isArray(content) || types.isMap(content)
  const simpleType = isCollection ? undefined : findSimpleJavaType(className)
  if (simpleType !== undefined) return tagged(simpleType, content)
  return collectionToJson(className, content, traversal)
}

function collectionToJson(className: string, content: object, traversal: Traversal): unknown {
  const isList = Array.isArray(content) || types.isSet(content)
  const json = isList
    ? mapItems(content, (item) => toJson(item, java.object, traversal))
    : mapToJson(content, java.object, java.object, traversal)
  const key = !isList && Array.isArray(json) ? '$entries' : '$'
  if (className === '') return key === '$' ? json : { $entries: json }
  return { $class: toJson(className, java.string, traversal), [key]: json }
}
