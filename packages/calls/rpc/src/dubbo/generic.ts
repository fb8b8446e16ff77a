/**
 * Converts the values of generic calls, whose callers do not have the service's classes. Dubbo's
 * equivalent: PojoUtils.
 */
import {
  decodeHessian,
  encodeHessian,
  findJavaMember,
  HessianReader,
  listJavaEntries,
  resolveJavaType,
  type JavaType,
} from '@settee/hessian/internal'
import { argumentName } from '@settee/dubbo/internal'

/** Converts untyped arguments, in which a bean is a map, to their types. Throws Hessian's errors. */
export function realize(values: readonly unknown[], types: readonly JavaType[]): unknown[] {
  return types.map((type, index) => {
    const bytes = encodeHessian(values[index], 'dubbo')
    return new HessianReader(bytes, 0, bytes.length, 'dubbo').read(type, argumentName(index))
  })
}

/**
 * Converts a result to an untyped value, in which a bean is a map with the key `class` and a
 * constant of an enum is its name. Throws Hessian's errors if the value does not have the type.
 */
export function generalize(value: unknown, type: JavaType): unknown {
  if (type.className === 'void') return null
  encodeHessian(value, 'dubbo', type)
  return convert(value, type, new Map())
}

/** The classes that Dubbo turns into their text. */
const textClassPattern = /^java\.time\.Local(Date|Time|DateTime)$/

/** @param beans the maps of the beans so far, which keep shared and cyclic beans so. */
function convert(value: unknown, declaredType: JavaType, beans: Map<unknown, unknown>): unknown {
  if (value === null || value === undefined) return null
  const type = resolveJavaType(declaredType)
  const { kind, className, element, key } = type
  if (kind === 'enum' || textClassPattern.test(className)) return value
  if (kind === 'bean' || kind === 'subclasses') return convertBean(value as Bean, type, beans)
  if (element === undefined || (kind === 'array' && isSimple(element))) {
    return decodeHessian(encodeHessian(value, 'dubbo', type), 'dubbo')
  }
  const convertItem = (item: unknown): unknown => convert(item, element, beans)
  if (key !== undefined) {
    const entries = value instanceof Map ? [...value] : listJavaEntries(value)
    return new Map(entries.map(([name, item]) => [convert(name, key, beans), convertItem(item)]))
  }
  const items = Array.from(value as Iterable<unknown>, convertItem)
  if (kind === 'list') return items
  const arrayClass = resolveJavaType(element).kind === 'enum' ? '[string' : '[object'
  return { $class: kind === 'set' ? 'java.util.HashSet' : arrayClass, $: items }
}

type Bean = Readonly<Record<string, unknown>>

function convertBean(bean: Bean, type: JavaType, beans: Map<unknown, unknown>): unknown {
  if (beans.has(bean)) return beans.get(bean)
  const { className, fields = {} } = findJavaMember(type, bean['$class']) ?? type
  const map = new Map<string, unknown>([['class', className]])
  beans.set(bean, map)
  for (const [name, field] of Object.entries(fields))
    map.set(name, convert(bean[name], field, beans))
  return map
}

function isSimple(type: JavaType): boolean {
  const { kind } = resolveJavaType(type)
  return kind === 'primitive' || kind === 'value'
}
