/** The description of a Java type, and the TypeScript type of its values. */
import type { Input } from './stream/input.ts'
import type { Output } from './stream/output.ts'

/** Reads and writes the values of one type. Both methods throw a `Refusal` for a wrong value. */
export interface Codec {
  read(input: Input): unknown
  write(output: Output, value: unknown): void
}

/**
 * `primitive` includes `void`. `value` is a class without visible parts: a box, a string, `byte[]`,
 * a date or a decimal. `object` is any value.
 */
export type JavaKind =
  | 'primitive'
  | 'value'
  | 'object'
  | 'nullable'
  | 'lazy'
  | 'list'
  | 'set'
  | 'map'
  | 'array'
  | 'enum'
  | 'bean'
  | 'subclasses'
  | 'exception'

/** The type of each field of a Java class, by the field's name. */
export type JavaFields = Readonly<Record<string, JavaType>>

/** A Java type whose values are `Value` in TypeScript. Create one with `java`. */
export interface JavaType<Value = unknown> {
  readonly kind: JavaKind
  /** `Class.getName()` of the erased type, such as `int`, `java.util.List` or `[I`. */
  readonly className: string
  /** The type that a `nullable` or `lazy` type stands for. */
  readonly inner?: JavaType
  /** The type of the items of a list, set or array, or of the values of a map. */
  readonly element?: JavaType
  /** The type of the keys of a map. */
  readonly key?: JavaType
  /** True for a map that is a plain object in TypeScript. */
  readonly isPlainObject?: boolean
  /** The constants of an enum, also of a `java.enumObject()`. */
  readonly names?: readonly string[]
  /** The fields of a bean or an exception, including inherited fields. */
  readonly fields?: JavaFields
  /** The possible classes of `java.subclasses()` or `java.throwableOf()`. */
  readonly members?: readonly JavaType[]
  /** Not part of the public API. */
  readonly codec: Codec
  /** Exists only for the compiler. */
  readonly '~value'?: { readonly value: Value }
}

/** The description of a Java class with fields. */
export interface JavaBeanType<
  Value = unknown,
  Name extends string = string,
  Fields extends JavaFields = JavaFields,
> extends JavaType<Value> {
  readonly className: Name
  readonly fields: Fields
}

/** The TypeScript type of the values of a {@link JavaType}. */
export type ValueOf<Type> = Type extends JavaType<infer Value> ? Value : never

type NullableKeys<Fields> = {
  [Key in keyof Fields]: null extends ValueOf<Fields[Key]> ? Key : never
}[keyof Fields]

type Flatten<Value> = { [Key in keyof Value]: Value[Key] } & {}

/** A bean as an object. A nullable field may be omitted when writing, and is never omitted when read. */
export type BeanOf<Fields> = Flatten<
  { -readonly [Key in Exclude<keyof Fields, NullableKeys<Fields>>]: ValueOf<Fields[Key]> } & {
    -readonly [Key in NullableKeys<Fields>]?: ValueOf<Fields[Key]>
  }
>

/** One of several beans, with its class name in `$class`. */
export type SubclassOf<Member> = Member extends { readonly className: infer Name }
  ? Flatten<{ $class: Name } & ValueOf<Member>>
  : never

/** An object of any Java class, as it is read without a type. */
export interface JavaObject {
  $class: string
  [field: string]: unknown
}

/** Returns the type that `type` stands for, without `nullable` and `lazy`. */
export function resolveJavaType(type: JavaType): JavaType {
  return type.inner === undefined ? type : resolveJavaType(type.inner)
}

/** The member of a type with subclasses that a value's `$class` names. Default: the base class. */
export function findJavaMember(type: JavaType, className: unknown): JavaType | undefined {
  return type.members?.find((member) => member.className === (className ?? type.className))
}

/** Whether `null` is a value of the type. */
export function isNullableJavaType(type: JavaType): boolean {
  if (type.kind === 'lazy') return isNullableJavaType(type.inner as JavaType)
  return type.kind === 'nullable' || type.kind === 'object'
}

/** Sets a property whose name came from outside, so that `__proto__` is a name like any other. */
export function setProperty(target: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== '__proto__') target[key] = value
  else {
    const descriptor = { value, enumerable: true, writable: true, configurable: true }
    Object.defineProperty(target, key, descriptor)
  }
}

export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  // The second test accepts the `Object.prototype` of any realm.
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
