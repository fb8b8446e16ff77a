/**
 * Compares unions. An input must accept each variant that it accepted. An output must keep its
 * named variants, and may gain more of them, such as a new state or error code; it must not gain a
 * value of another kind, such as `undefined`.
 */
import { TypeFlags, type Type } from 'typescript/sync'
import { differ, findClosest, type Comparer, type Difference, type Pair } from './difference.ts'
import type { TypeReader } from './type-reader.ts'

const literalFlags = TypeFlags.StringLiteral | TypeFlags.NumberLiteral
const objectFlags = TypeFlags.Object | TypeFlags.Intersection

export function compareUnions(comparer: Comparer, pair: Pair): Difference[] {
  const { types } = comparer
  const { direction } = pair
  const [before, now] = [types.variantsOf(pair.released), types.variantsOf(pair.current)]
  const [lost, gained] = [
    before.filter((one) => !now.includes(one)),
    now.filter((one) => !before.includes(one)),
  ]
  const differences: Difference[] = []
  const matched = new Set<Type>()
  for (const released of lost) {
    if (direction === 'output' && !(released.flags & (literalFlags | objectFlags))) continue
    const candidates = findCandidates(types, released, now, before)
    if (candidates.length === 0) {
      const verb = direction === 'input' ? 'no longer accepts' : 'can no longer be'
      differences.push(...differ(() => `${verb} ${types.format(released)}`))
      continue
    }
    let tried = candidates[0]!
    const found = findClosest(candidates, (current) => {
      tried = current
      return comparer.compare(released, current, direction)
    })
    for (const current of found.length === 0 ? [tried] : candidates) matched.add(current)
    differences.push(...found)
  }
  if (direction === 'input') return differences
  for (const current of gained) {
    if (matched.has(current) || isNewNamedVariant(types, current, before)) continue
    if (before.some((released) => comparer.compare(released, current, direction).length === 0))
      continue
    differences.push(...differ(() => `may now be ${types.format(current)}`))
  }
  return differences
}

/** The variants that may be the successor of `released`, the likeliest first. */
function findCandidates(
  types: TypeReader,
  released: Type,
  now: readonly Type[],
  siblings: readonly Type[],
): Type[] {
  if (!(released.flags & objectFlags)) {
    if (released.flags & (TypeFlags.Instantiable | TypeFlags.UniqueESSymbol)) {
      return now.toSorted(
        (a, b) => Number(b.flags === released.flags) - Number(a.flags === released.flags),
      )
    }
    return now.filter(
      (one) =>
        one.flags & TypeFlags.TypeParameter || types.checker.isTypeAssignableTo(released, one),
    )
  }
  const objects = now.filter(
    ({ flags }) => flags & (objectFlags | TypeFlags.NonPrimitive | TypeFlags.TypeParameter),
  )
  if (objects.length === 1 && siblings.filter(({ flags }) => flags & objectFlags).length === 1)
    return objects
  const scoreOf = (one: Type): number => {
    const shared = types
      .membersOf(one)
      .keys()
      .filter((name) => types.membersOf(released).has(name))
      .toArray().length
    const isSameName = types.nameOf(one) === types.nameOf(released)
    return Number(isSameName) * 1000 + 2 * shared - types.membersOf(one).size
  }
  return objects
    .filter((one) => !hasOtherTag(types, released, one))
    .toSorted((a, b) => scoreOf(b) - scoreOf(a))
}

/** Whether a member such as `kind` shows that the two objects are different variants. */
function hasOtherTag(types: TypeReader, released: Type, current: Type): boolean {
  return types
    .membersOf(released)
    .entries()
    .some(([name, { type }]) => {
      const other = types.membersOf(current).get(name)?.type
      if (other === undefined || !isTag(types, type) || !isTag(types, other)) return false
      return !types
        .variantsOf(type)
        .some((value) => types.variantsOf(other).some((one) => valueOf(one) === valueOf(value)))
    })
}

function isTag(types: TypeReader, type: Type): boolean {
  const values = types.variantsOf(type)
  return values.length > 0 && values.every((one) => one.isLiteralType())
}

function valueOf(type: Type): unknown {
  return type.isLiteralType() ? type.value : undefined
}

function isNewNamedVariant(types: TypeReader, current: Type, before: readonly Type[]): boolean {
  if (current.flags & literalFlags) return before.some(({ flags }) => flags === current.flags)
  const objects = before.filter(({ flags }) => flags & objectFlags)
  if (!(current.flags & objectFlags) || objects.length === 0) return false
  return objects.every((released) => hasOtherTag(types, released, current))
}
