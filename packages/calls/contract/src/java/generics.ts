/** Binds Java's type variables: through parents, for raw types, and by erasure. */
import type { ClassFile } from '../class-path/class-file.ts'
import { classUse, type TypeParameter, type TypeUse } from '../class-path/signature.ts'

export type Bindings = ReadonlyMap<string, TypeUse>
export type FindClass = (name: string) => ClassFile | undefined

/** A class or one of its parents, with the types that its variables have in that class. */
export interface Ancestor {
  readonly use: TypeUse
  /** Undefined if the class is not on the class path. */
  readonly file: ClassFile | undefined
  readonly bindings: Bindings
}

export const objectUse: TypeUse = classUse('java.lang.Object')
const recursiveUse: TypeUse = { ...objectUse, loss: 'recursiveBound' }

/** The class with its own variables as arguments, such as `Page<T>`. */
export function toGenericUse({ name, typeParameters }: ClassFile): TypeUse {
  const toVariable = (one: TypeParameter): TypeUse => ({
    kind: 'variable',
    name: one.name,
    parts: [],
  })
  return classUse(name, ...typeParameters.map(toVariable))
}

/** A variable without a binding, such as one of an enclosing class, becomes `Object`. */
export function substitute(use: TypeUse, bindings: Bindings): TypeUse {
  if (use.kind !== 'variable') {
    return { ...use, parts: use.parts.map((part) => substitute(part, bindings)) }
  }
  const bound = bindings.get(use.name) ?? { ...objectUse, loss: 'outerVariable' }
  const { isNullable: isArgumentNullable, ...argument } = bound
  const isNullable = use.isNullable ?? isArgumentNullable
  return isNullable === undefined ? argument : { ...argument, isNullable }
}

/**
 * Adds bindings for type parameters. Without an argument, as in a raw type, an unbounded wildcard or
 * a generic method, a parameter is bound to its upper bound.
 */
export function bind(
  parameters: readonly TypeParameter[],
  typeArguments: readonly TypeUse[],
  outer: Bindings = new Map(),
): Bindings {
  const bindings = new Map(outer)
  const names = parameters.map(({ name }) => name)
  for (const [index, { name, bound }] of parameters.entries()) {
    const given = typeArguments[index]
    const argument = given?.kind === 'wildcard' ? given.parts[0] : given
    // A bound that refers to its own parameter, as in `T extends Node<T>`, has no finite form.
    const isRecursive = mentions(bound, names.slice(index))
    const upperBound = isRecursive ? recursiveUse : substitute(bound, bindings)
    const lostBound = given?.loss === undefined ? upperBound : { ...upperBound, loss: given.loss }
    bindings.set(name, argument ?? lostBound)
  }
  return bindings
}

export function mentions({ kind, name, parts }: TypeUse, variables: readonly string[]): boolean {
  if (kind === 'variable') return variables.includes(name)
  return parts.some((part) => mentions(part, variables))
}

/** The type without its arguments, as it appears in a method's signature on the wire. */
export function erase(use: TypeUse, parameters: readonly TypeParameter[] = []): TypeUse {
  if (use.kind === 'array') return { ...use, parts: [erase(use.parts[0]!, parameters)] }
  if (use.kind !== 'variable') return { ...use, parts: [] }
  const others = parameters.filter(({ name }) => name !== use.name)
  return erase(parameters.find(({ name }) => name === use.name)?.bound ?? objectUse, others)
}

/** Lists a class and all its parents, each once, and the nearest first. */
export function listAncestors(start: TypeUse, findClass: FindClass): Ancestor[] {
  const uses = new Map([[start.name, start]])
  const ancestors: Ancestor[] = []
  for (const use of uses.values()) {
    const file = findClass(use.name)
    const bindings = bind(file?.typeParameters ?? [], use.parts)
    ancestors.push({ use, file, bindings })
    for (const parent of file?.parents ?? []) {
      if (!uses.has(parent.name)) uses.set(parent.name, substitute(parent, bindings))
    }
  }
  return ancestors
}
