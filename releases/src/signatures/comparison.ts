/**
 * Compares a released type with its successor, member by member. The compiler's assignability is
 * not enough for that: it accepts a removed optional member and a narrower parameter of a method,
 * and it rejects each class with a private member, each unique symbol, and each new member of an
 * object that a program only passes on.
 */
import { TypeFlags, type Type } from 'typescript/sync'
import {
  below,
  compareEitherWay,
  describeChange,
  differ,
  findClosest,
  type Comparer,
  type Difference,
  type Direction,
  type Pair,
} from './difference.ts'
import type { Handles } from './handles.ts'
import { compareLists, compareObjects } from './objects.ts'
import type { TypeReader } from './type-reader.ts'
import { compareUnions } from './unions.ts'

/** Ends a generic type whose members instantiate it again with ever new arguments. */
const maxNesting = 2

export class Comparison implements Comparer {
  readonly types: TypeReader
  readonly #handles: Handles
  readonly #results = new Map<string, readonly Difference[]>()
  readonly #nesting = new Map<string, number>()

  constructor(types: TypeReader, handles: Handles) {
    this.types = types
    this.#handles = handles
  }

  compare(released: Type, current: Type, direction: Direction): readonly Difference[] {
    if (released.isErrorType() || current.isErrorType()) {
      return differ(
        () => `cannot be resolved in ${released.isErrorType() ? 'the release' : 'the sources'}`,
      )
    }
    if (released === current) return []
    const key = `${released.id} ${current.id} ${direction}`
    const known = this.#results.get(key)
    if (known !== undefined) return known
    // A type that contains itself is taken to match while it is compared.
    this.#results.set(key, [])
    const differences = keepShortestPaths(this.#compareKinds({ released, current, direction }))
    this.#results.set(key, differences)
    return differences
  }

  #compareKinds(pair: Pair): readonly Difference[] {
    const { released, current, direction } = pair
    const [source, target] = direction === 'input' ? [released, current] : [current, released]
    const flags = released.flags | current.flags
    if (
      target.flags & (TypeFlags.AnyOrUnknown | TypeFlags.Void) ||
      source.flags & (TypeFlags.Any | TypeFlags.Never)
    )
      return []
    if (released.isTypeParameter() && current.isTypeParameter()) return []
    if (current.isTypeParameter() && !released.isUnionType())
      return this.#compareWithConstraint(pair)
    if (current.isConditionalType() && !released.isConditionalType()) {
      // A type may gain a case for arguments that the release did not accept.
      const cases = [current.getFalseType(), current.getTrueType()]
      return findClosest(cases, (one) => this.compare(released, one, direction))
    }
    if (flags & TypeFlags.Union) return compareUnions(this, pair)
    if (released.isTypeParameter() && direction === 'input') {
      return this.compare(this.types.constraintOf(released), current, direction)
    }
    if (isComposite(released) && isComposite(current)) return this.#compareLimited(pair)
    if (released.flags & current.flags & TypeFlags.UniqueESSymbol) return []
    if (direction === 'output' && isChangedConstant(released, current)) return []
    return this.types.checker.isTypeAssignableTo(source, target)
      ? []
      : describeChange(this.types, pair)
  }

  /** A function may become generic. */
  #compareWithConstraint({ released, current, direction }: Pair): readonly Difference[] {
    const constraint = this.types.constraintOf(current)
    return constraint.flags & TypeFlags.Unknown ? [] : this.compare(released, constraint, direction)
  }

  #compareLimited(pair: Pair): readonly Difference[] {
    const { types } = this
    const { released, current, direction } = pair
    if (types.listKindOf(released) !== 'none' && types.listKindOf(current) !== 'none')
      return compareLists(this, pair)
    // Both sides share the types of Node.js and of third-party packages, such as `Promise`.
    if (
      released.isTypeReference() &&
      current.isTypeReference() &&
      released.getTarget() === current.getTarget()
    ) {
      return this.#compareArguments(pair)
    }
    const origins = `${types.originOf(released)} ${types.originOf(current)} ${direction}`
    const nesting = this.#nesting.get(origins) ?? 0
    if (nesting === maxNesting) return []
    this.#nesting.set(origins, nesting + 1)
    const isComputed = ((released.flags | current.flags) & TypeFlags.Instantiable) !== 0
    const differences = isComputed ? this.#compareComputed(pair) : this.#compareStructures(pair)
    this.#nesting.set(origins, nesting)
    return differences
  }

  #compareStructures(pair: Pair): readonly Difference[] {
    const { released, current, direction } = pair
    if (direction === 'output') {
      this.#handles.noteOutput(released, current)
      return compareObjects(this, pair, false)
    }
    // The program passes on what today's code has made, and the outputs are checked where it is made.
    if (this.#handles.isSuccessor(released, current)) {
      return this.types.nameOf(released) === this.types.nameOf(current)
        ? this.#compareArguments(pair)
        : []
    }
    return compareObjects(this, pair, this.#handles.isHandle(released))
  }

  #compareArguments({ released, current, direction }: Pair): Difference[] {
    const now = this.types.argumentsOf(current)
    return this.types.argumentsOf(released).flatMap((argument, i) => {
      // The last argument of a class or an interface may be its `this` type.
      if (now[i] === undefined || argument === released) return []
      return below(`<${i}>`, this.compare(argument, now[i], direction))
    })
  }

  /** A type that depends on a type parameter has no members yet, so its operands are compared. */
  #compareComputed(pair: Pair): readonly Difference[] {
    const [before, now] = [listOperands(pair.released), listOperands(pair.current)]
    if (pair.released.flags !== pair.current.flags || before.length !== now.length)
      return describeChange(this.types, pair)
    return before.flatMap((operand, i) => compareEitherWay(this, operand, now[i]!))
  }
}

function isComposite(type: Type): boolean {
  if (type.flags & (TypeFlags.TypeParameter | TypeFlags.TemplateLiteral))
    return type.isTemplateLiteralType()
  return (type.flags & (TypeFlags.Object | TypeFlags.Intersection | TypeFlags.Instantiable)) !== 0
}

function listOperands(type: Type): readonly Type[] {
  if (type.isConditionalType())
    return [type.getCheckType(), type.getExtendsType(), type.getTrueType(), type.getFalseType()]
  if (type.isIndexedAccessType()) return [type.getObjectType(), type.getIndexType()]
  if (type.isSubstitutionType()) return [type.getBaseType()]
  if (type.isTemplateLiteralType()) return type.getTypes()
  return type.isIndexType() || type.isStringMappingType() ? [type.getTarget()] : []
}

/** A limit, a version or a help text may get another value. A name, such as a `kind`, may not. */
function isChangedConstant(released: Type, current: Type): boolean {
  if (released.isStringLiteralType()) {
    return !/^[a-z][\w.-]*$/i.test(released.value) && (current.flags & TypeFlags.StringLike) !== 0
  }
  return released.isNumberLiteralType() && (current.flags & TypeFlags.NumberLike) !== 0
}

function keepShortestPaths(differences: readonly Difference[]): readonly Difference[] {
  if (differences.length < 2) return differences
  const longestFirst = differences.toSorted((a, b) => b.path.length - a.path.length)
  return [...new Map(longestFirst.map((one) => [one.cause, one])).values()]
}
