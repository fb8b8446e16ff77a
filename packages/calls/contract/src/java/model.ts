/** Java interfaces in the terms of a contract. Source code and run-time contracts are made from it. */
import type { Streams } from '@settee/kit/internal'

/** A type, classified by how Hessian transmits it. */
export interface Shape {
  readonly kind:
    | 'simple'
    | 'object'
    | 'throwable'
    | 'list'
    | 'set'
    | 'map'
    | 'stringMap'
    | 'array'
    | 'declared'
    | 'variable'
  /** The result of `Class.getName()`, or the name of a variable. Empty for an array. */
  readonly name: string
  /** The elements, the key and the value, or the type arguments of a declared class. */
  readonly parts: readonly Shape[]
  /** Undefined if the default applies. */
  readonly isNullable: boolean | undefined
  /** True for a class that is not abstract, together with its subclasses. */
  readonly hasSubclasses?: boolean
}

export interface Field {
  readonly name: string
  readonly shape: Shape
  readonly isDeprecated: boolean
}

/** A class that the contract declares. */
export interface Declaration {
  /** The first subclass of a `withSubclasses` is the class itself. */
  readonly kind: 'bean' | 'enum' | 'subclasses' | 'withSubclasses' | 'exception'
  readonly className: string
  readonly isDeprecated: boolean
  /** Only those that a field uses, also of a subclass. */
  readonly variables: readonly string[]
  readonly fields: Field[]
  readonly constants: readonly string[]
  readonly subclasses: Shape[]
}

/** A declared class with all its type arguments, such as `Page<Order>`. */
export interface Instance {
  readonly shape: Shape
  readonly declaration: Declaration
  /** Without variables. */
  readonly fields: readonly Field[]
  /** Without variables. */
  readonly subclasses: readonly Shape[]
}

export interface MethodModel {
  readonly name: string
  /** Identifies the method among its overloads, such as `find(long, java.lang.String[])`. */
  readonly signature: string
  readonly parameters: readonly ParameterModel[]
  readonly parameterNames: readonly string[] | undefined
  readonly result: Shape
  readonly streams: Streams | undefined
  /** The class name of an exception that has no typed fields. */
  readonly exceptions: readonly (Shape | string)[]
  readonly isDeprecated: boolean
}

export interface ParameterModel {
  readonly shape: Shape
  /** The class in the method's signature, if the shape implies another one. */
  readonly erasedClassName: string | undefined
}

export interface ServiceModel {
  readonly className: string
  readonly isDeprecated: boolean
  readonly methods: readonly MethodModel[]
}

export interface JavaModel {
  readonly services: readonly ServiceModel[]
  /** By {@link keyOf}. Each comes after those that it uses, except in a cycle. */
  readonly instances: ReadonlyMap<string, Instance>
  readonly isNullableByDefault: boolean
  /** What was left out, for the user. A remark may have several lines. */
  readonly remarks: readonly string[]
}

/** Identifies an instance. The nullability of the instance itself is not part of it. */
export function keyOf(shape: Shape): string {
  const parts = shape.parts.map((part) => `${part.isNullable} ${keyOf(part)}`)
  return `${shape.kind} ${declarationKeyOf(shape)}<${parts.join()}>`
}

/** Identifies the declaration of a declared class. No class name has a semicolon. */
export function declarationKeyOf(shape: Pick<Shape, 'name' | 'hasSubclasses'>): string {
  return shape.hasSubclasses === true ? `${shape.name};subclasses` : shape.name
}

/** Whether the type needs `java.nullable`. `java.object` includes null by itself. */
export function isWrappedAsNullable(shape: Shape, model: JavaModel): boolean {
  return shape.kind !== 'object' && (shape.isNullable ?? model.isNullableByDefault)
}
