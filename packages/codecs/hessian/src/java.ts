/** `java`, with which an application describes Java types. */
import { BeanCodec, enumCodec, enumObjectCodec, subclassesCodec } from './codecs/beans.ts'
import { listCodec } from './codecs/collections.ts'
import { ListCodec, MapCodec, SetCodec } from './codecs/declared-collections.ts'
import { enumSetClass, enumSetCodec } from './codecs/enum-set.ts'
import { nullableCodec } from './codecs/scalars.ts'
import { throwableCodec, untypedCodec } from './codecs/untyped.ts'
import { badOption, quote } from './errors.ts'
import type { JavaException } from './java-exception.ts'
import {
  resolveJavaType,
  type BeanOf,
  type Codec,
  type JavaBeanType,
  type JavaFields,
  type JavaType,
  type SubclassOf,
} from './java-type.ts'
import { plainCodec } from './json/to-plain.ts'
import { simpleTypes, type SimpleTypes } from './simple-types.ts'

/** The Java types, and the functions that build further ones. */
export interface JavaTypes extends SimpleTypes {
  /** Any value, including null. It is read and written without a type. */
  readonly object: JavaType
  /**
   * Any data that JSON can hold. Unlike `object`, it never writes `$class` as a class name, so it is
   * safe for data from users. It is read as `javaValueToPlain` converts it.
   */
  readonly plain: JavaType
  /** Any exception. Its own fields are read and written without types. */
  readonly throwable: JavaType<JavaException>
  /** Allows null, which no other type but `object` does. A primitive becomes its box. */
  nullable<Value>(type: JavaType<Value>): JavaType<Value | null>
  /** Defers a type, for a class that refers to itself or to one that is declared later. */
  lazy<Value>(resolve: () => JavaType<Value>): JavaType<Value>
  /**
   * A parameter whose class in the method's signature is more general than that of its values. For
   * example, `find(I id)` of `Repository<Long>` has the signature `find(java.lang.Object)`.
   */
  erased<Value>(className: string, type: JavaType<Value>): JavaType<Value>
  /** @param className the declared class. Default `java.util.List`. */
  list<Item>(element: JavaType<Item>, className?: string): JavaType<Item[]>
  /** @param className the declared class. Default `java.util.Set`. */
  set<Item>(element: JavaType<Item>, className?: string): JavaType<Set<Item>>
  /** @param className the declared class. Default `java.util.Map`. */
  map<Key, Item>(
    key: JavaType<Key>,
    element: JavaType<Item>,
    className?: string,
  ): JavaType<Map<Key, Item>>
  /** A `Map<String, Item>` as a plain object. A null key from Java is the property `null`. */
  stringMap<Item>(element: JavaType<Item>, className?: string): JavaType<Record<string, Item>>
  /** For `byte[]` and `char[]`, use `java.bytes` and `java.chars`. */
  array<Item>(element: JavaType<Item>): JavaType<Item[]>
  enum<const Name extends string>(className: string, names: readonly Name[]): JavaType<Name>
  /** A class or a record. A subclass also lists the inherited fields: `{ ...Base.fields, more }`. */
  bean<const Name extends string, Fields extends JavaFields>(
    className: Name,
    fields: Fields,
  ): JavaBeanType<BeanOf<Fields>, Name, Fields>
  /** A base class or interface whose values are one of `members`, named by their `$class`. */
  subclasses<Member extends JavaType>(
    className: string,
    members: readonly Member[] | (() => readonly Member[]),
  ): JavaType<SubclassOf<Member>>
  /** A class that is not abstract. Only the values of its subclasses have `$class`. */
  withSubclasses<Value, Name extends string, Member extends JavaType>(
    base: JavaBeanType<Value, Name>,
    members: readonly Member[] | (() => readonly Member[]),
  ): JavaType<({ $class?: Name } & Value) | SubclassOf<Member>>
  /** An enum whose constants are objects, so that it can be a member of `java.subclasses()`. */
  enumObject<const Name extends string, Constant extends string>(
    className: Name,
    type: JavaType<Constant>,
  ): JavaBeanType<{ name: Constant }, Name>
  /** An exception class, with the types of the fields that it adds to Throwable. */
  exception<Fields extends JavaFields = {}>(
    className: string,
    fields?: Fields,
  ): JavaType<JavaException & { readonly fields: BeanOf<Fields> }>
  /** Any exception. Those of the classes in `members` have typed fields. */
  throwableOf(members: readonly JavaType[]): JavaType<JavaException>
}

const primitives: Readonly<Record<string, readonly [descriptor: string, box: JavaType]>> = {
  boolean: ['Z', simpleTypes.Boolean],
  byte: ['B', simpleTypes.Byte],
  short: ['S', simpleTypes.Short],
  int: ['I', simpleTypes.Integer],
  long: ['J', simpleTypes.Long],
  float: ['F', simpleTypes.Float],
  double: ['D', simpleTypes.Double],
  char: ['C', simpleTypes.Character],
}

/** Hessian's names for the items of an array, where they are not the class name. */
const itemNames = new Map([
  ['java.lang.String', 'string'],
  ['java.lang.Object', 'object'],
  ['java.util.Date', 'date'],
  ['[B', '[byte'],
  ['[C', '[char'],
])

function checkType<Type extends JavaType>(type: Type, what: string): Type {
  if ((type as JavaType | undefined)?.codec !== undefined) return type
  throw badOption(
    `${what} must be a type of java, such as java.string; use java.lazy() for one declared later`,
  )
}

function checkClassName(className: string): string {
  if (typeof className === 'string' && /^[^\s/;[]+$/.test(className)) return className
  throw badOption(`${JSON.stringify(className)} is not a class name such as "com.acme.Order$Item"`)
}

function checkFields<Fields extends JavaFields>(className: string, fields: Fields): Fields {
  for (const [name, type] of Object.entries(fields)) {
    checkType(type, `the field ${quote(name)} of ${quote(className)}`)
    if (name === '$class') throw badOption(`${quote(className)} cannot have a field "$class"`)
  }
  return fields
}

function boxed(type: JavaType, functionName: string): JavaType {
  const { kind } = checkType(type, `the argument of java.${functionName}()`)
  return kind === 'primitive' ? (primitives[type.className]?.[1] ?? type) : type
}

function deferredCodec(create: () => Codec): Codec {
  let codec: Codec | undefined
  return {
    read: (input) => (codec ??= create()).read(input),
    write: (output, value) => (codec ??= create()).write(output, value),
  }
}

function wrapperType<Value>(
  kind: 'nullable' | 'lazy',
  resolve: () => JavaType,
  codec: Codec,
): JavaType<Value> {
  return {
    kind,
    codec,
    get inner() {
      return resolve()
    },
    get className() {
      return resolve().className
    },
  }
}

function arrayWireName(element: JavaType): string {
  const { kind, className, element: item } = resolveJavaType(element)
  if (kind === 'array') return `[${arrayWireName(item as JavaType)}`
  return `[${itemNames.get(className) ?? className}`
}

function arrayType<Item>(element: JavaType): JavaType<Item[]> {
  checkType(element, 'the argument of java.array()')
  if (element === simpleTypes.byte || element === simpleTypes.char) {
    throw badOption(`use java.${element.className}s for a ${element.className}[]`)
  }
  return {
    kind: 'array',
    element,
    codec: deferredCodec(() => listCodec(arrayWireName(element), element.codec)),
    get className() {
      const { kind, className } = resolveJavaType(element)
      if (kind === 'primitive') return `[${primitives[className]?.[0]}`
      return className.startsWith('[') ? `[${className}` : `[L${className};`
    },
  }
}

function mapType<Value>(
  key: JavaType,
  element: JavaType,
  className: string,
  isPlainObject: boolean,
): JavaType<Value> {
  const keyCodec = isPlainObject ? nullableCodec(key.codec) : key.codec
  const codecs = { key: keyCodec, element: element.codec }
  const codec = new MapCodec(checkClassName(className), codecs, isPlainObject)
  return { kind: 'map', className, key, element, isPlainObject, codec }
}

function subclassesType<Value>(
  className: string,
  declared: readonly JavaType[] | (() => readonly JavaType[]),
  base?: JavaType,
): JavaType<Value> {
  const list = typeof declared === 'function' ? declared : () => declared
  const resolve = (): readonly JavaType[] =>
    [...(base === undefined ? [] : [base]), ...list()].flatMap((member) => {
      const type = resolveJavaType(checkType(member, `each subclass of ${quote(className)}`))
      if (type.kind === 'subclasses') return type.members ?? []
      if (type.kind === 'bean') return [type]
      throw badOption(`each subclass of ${quote(className)} must be a java.bean()`)
    })
  let members: readonly JavaType[] | undefined
  const listMembers = (): readonly JavaType[] => (members ??= resolve())
  return {
    kind: 'subclasses',
    className: checkClassName(className),
    codec: subclassesCodec(className, listMembers, base?.codec),
    get members() {
      return listMembers()
    },
  }
}

function throwableOf(members: readonly JavaType[]): JavaType<JavaException> {
  const codec = deferredCodec(() => throwableCodec(members.map(resolveJavaType)))
  return { kind: 'exception', className: 'java.lang.Throwable', members, codec }
}

/** Describes the Java types of arguments and results, such as `java.object`. */
export const java: JavaTypes = {
  ...simpleTypes,
  object: { kind: 'object', className: 'java.lang.Object', codec: untypedCodec },
  plain: { kind: 'object', className: 'java.lang.Object', codec: plainCodec },
  throwable: throwableOf([]),
  throwableOf,
  array: arrayType,
  nullable(type) {
    const inner = boxed(type, 'nullable')
    return wrapperType('nullable', () => inner, nullableCodec(inner.codec))
  },
  lazy(create) {
    let type: JavaType | undefined
    const resolve = (): JavaType => (type ??= checkType(create(), 'the result of java.lazy()'))
    return wrapperType(
      'lazy',
      resolve,
      deferredCodec(() => resolve().codec),
    )
  },
  erased(className, type) {
    const inner = boxed(type, 'erased')
    return { kind: 'lazy', className, inner, codec: inner.codec }
  },
  list(type, className = 'java.util.List') {
    const element = boxed(type, 'list')
    const codec = new ListCodec(checkClassName(className), element.codec)
    return { kind: 'list', className, element, codec }
  },
  set(type, className = 'java.util.Set') {
    const element = boxed(type, 'set')
    const codec =
      className === enumSetClass
        ? enumSetCodec(element)
        : new SetCodec(checkClassName(className), element.codec)
    return { kind: 'set', className, element, codec }
  },
  map: (key, element, className = 'java.util.Map') =>
    mapType(boxed(key, 'map'), boxed(element, 'map'), className, false),
  stringMap: (element, className = 'java.util.Map') =>
    mapType(simpleTypes.string, boxed(element, 'stringMap'), className, true),
  enum(className, names) {
    const codec = enumCodec(checkClassName(className), names)
    return { kind: 'enum', className, names, codec }
  },
  bean(className, fields) {
    const codec = new BeanCodec(checkClassName(className), checkFields(className, fields), 'plain')
    return { kind: 'bean', className, fields, codec }
  },
  subclasses: (className, members) => subclassesType(className, members),
  withSubclasses(base, members) {
    const what = 'the first argument of java.withSubclasses()'
    if (checkType(base, what).kind !== 'bean') throw badOption(`${what} must be a java.bean()`)
    return subclassesType(base.className, members, base)
  },
  enumObject(className, type) {
    const what = 'the second argument of java.enumObject()'
    const { names } = resolveJavaType(checkType(type, what))
    if (names === undefined) throw badOption(`${what} must be a java.enum()`)
    const codec = enumObjectCodec(checkClassName(className), names, false)
    return { kind: 'bean', className, names, fields: { name: simpleTypes.string }, codec }
  },
  exception(className, declaredFields) {
    const fields = checkFields(checkClassName(className), declaredFields ?? {})
    return { kind: 'exception', className, fields, codec: throwableCodec([{ className, fields }]) }
  },
}
