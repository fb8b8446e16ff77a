/** The type of a result after a saga, a workflow or a barrier has stored it. */

/**
 * What a result is after Settee has stored it. Plain data, Date, Map, Set, bigint and bytes keep
 * their types. A value with `toJSON` becomes the result of that method. Any other instance of a
 * class keeps its fields and the values of its getters, and loses its methods. A promise is awaited.
 */
export type Stored<Value> = Value extends null | undefined
  ? Value
  : Value extends object & { then(onfulfilled: infer Callback, ...rest: infer _): Any }
    ? Callback extends (value: infer Settled, ...rest: infer _) => Any
      ? Stored<Settled>
      : never
    : Copy<Value>

// `Stored` has the conditions of `Awaited`, so that generic code can use it as that type.
// oxlint-disable-next-line typescript/no-explicit-any
type Any = any

type Copy<Value> = 1 extends FormIndex<Value> ? Forms<Value>[FormIndex<Value>] : Value
type Forms<Value> = { 0: Value } & { [index: number]: Data<Value> }

// While `Value` is a type parameter, the compiler ignores a branch of type `any`, and assumes the
// index 0. So generic code can use a `Stored<T>` as a `T`.
type FormIndex<Value> = [Value] extends [MethodsForbidden<Value>] ? 0 : Any

type Kept = string | number | boolean | bigint | null | undefined | void | Date | Uint8Array
type Method = (...parameters: never) => unknown

type MethodsForbidden<Value> = unknown extends Value
  ? unknown
  : Value extends Kept
    ? Value
    : Value extends Method
      ? never
      : Value extends ReadonlyMap<infer Key, infer Item>
        ? ReadonlyMap<MethodsForbidden<Key>, MethodsForbidden<Item>>
        : Value extends ReadonlySet<infer Item>
          ? ReadonlySet<MethodsForbidden<Item>>
          : Value extends readonly (infer Item)[]
            ? readonly MethodsForbidden<Item>[]
            : { [Key in keyof Value]: Key extends symbol ? unknown : MethodsForbidden<Value[Key]> }

type Data<Value> =
  Value extends MethodsForbidden<Value>
    ? Value
    : Value extends ReadonlyMap<infer Key, infer Item>
      ? Map<Data<Key>, Data<Item>>
      : Value extends ReadonlySet<infer Item>
        ? Set<Data<Item>>
        : Value extends readonly [unknown, ...unknown[]]
          ? { [Index in keyof Value]: Data<Value[Index]> }
          : Value extends readonly (infer Item)[]
            ? Data<Item>[]
            : Value extends { toJSON(): infer Json }
              ? Fields<Json>
              : Fields<Value>

type Fields<Value> =
  Value extends MethodsForbidden<Value>
    ? Value
    : Value extends readonly (infer Item)[]
      ? Data<Item>[]
      : {
          [Key in keyof Value as IsMethod<Value[Key]> extends true ? never : Key]: Data<Value[Key]>
        }

type IsMethod<Value> = unknown extends Value ? false : Value extends Method ? true : false
