/**
 * Copies a value so that it is encoded as the original would be, in every dialect. Encoding and
 * decoding would not do that: it turns a date in `java.plain` into a string, for example.
 */
import { types } from 'node:util'
import { copyJavaOrigin, findJavaMember, identifyJavaBean } from '@settee/hessian/internal'
import { java, resolveJavaType, type JavaType } from '@settee/hessian/internal'

type Fields = Record<string, unknown>

/** Keeps shared objects and cycles. What does not fit its type is left for the encoder to refuse. */
export class ValueCopier {
  readonly #copies = new Map<JavaType, Map<object, object>>()

  copy(value: unknown, declaredType: JavaType = java.object): unknown {
    if (typeof value !== 'object' || value === null) return value
    if (types.isUint8Array(value)) return Buffer.from(value)
    const resolved = resolveJavaType(declaredType)
    const { $class } = value as Fields
    const type = (resolved.kind === 'subclasses' && findJavaMember(resolved, $class)) || resolved
    if (type.kind !== 'bean') return this.#copyOnce(value, type)
    // One copy serves every place of a bean, and some of these places need its `$class`.
    const copy = this.#copyOnce(identifyJavaBean(value), type)
    return $class === undefined || copy === value ? copy : Object.assign(copy, { $class })
  }

  #copyOnce(value: object, type: JavaType): object {
    const copies = this.#copies.get(type) ?? new Map<object, object>()
    this.#copies.set(type, copies)
    if (copies.has(value)) return copies.get(value)!
    const copy = types.isDate(value) ? new Date(value) : this.#copyParts(value, type, copies)
    copyJavaOrigin(value, copy)
    return copy
  }

  #copyParts(value: object, type: JavaType, copies: Map<object, object>): object {
    const remember = <Copy extends object>(copy: Copy): Copy => {
      copies.set(value, copy)
      return copy
    }
    if (Array.isArray(value)) {
      const items = remember<unknown[]>([])
      for (const item of value) items.push(this.copy(item, type.element))
      return items
    }
    if (types.isSet(value)) {
      const set = remember(new Set())
      for (const item of value) set.add(this.copy(item, type.element))
      return set
    }
    if (types.isMap(value)) {
      const map = remember(new Map())
      for (const [key, item] of value)
        map.set(this.copy(key, type.key), this.copy(item, type.element))
      return map
    }
    const entries = listFields(value as Fields, type)
    if (entries === undefined) return value
    // Without a prototype, `__proto__` is a name like any other.
    const fields = remember(Object.create(null) as Fields)
    for (const [name, field, fieldType] of entries) fields[name] = this.copy(field, fieldType)
    return fields
  }
}

type Entry = readonly [name: string, value: unknown, type: JavaType | undefined]

/** Returns undefined for an object that only the encoder understands, such as an exception. */
function listFields(object: Fields, type: JavaType): Entry[] | undefined {
  if (Object.prototype.toString.call(object) !== '[object Object]') return undefined
  if (type.kind === 'bean') {
    // The fields of an instance may be getters of its class.
    return Object.entries(type.fields ?? {})
      .filter(([name]) => !(name in Object.prototype) || Object.hasOwn(object, name))
      .map(([name, fieldType]) => [name, object[name], fieldType])
  }
  const prototype: unknown = Object.getPrototypeOf(object)
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return undefined
  return Object.entries(object).map(([name, value]) => [name, value, type.element])
}
