/** Compares the members of objects, and the elements of arrays and tuples. */
import {
  ElementFlags,
  TypeFlags,
  type TupleType,
  type Type,
  type TypeReference,
} from 'typescript/sync'
import { compareOverloads } from './calls.ts'
import {
  below,
  describeChange,
  differ,
  findClosest,
  type Comparer,
  type Difference,
  type Pair,
} from './difference.ts'
import type { Member } from './type-reader.ts'

/** @param isHandle Settee makes the object, so a parameter may ask for less of it than before. */
export function compareObjects(comparer: Comparer, pair: Pair, isHandle: boolean): Difference[] {
  const { types } = comparer
  const { released, current, direction } = pair
  const [before, now] = [types.membersOf(released), types.membersOf(current)]
  const differences: Difference[] = []
  for (const name of new Set([...before.keys(), ...now.keys()])) {
    if (isHandle && !now.has(name)) continue
    differences.push(
      ...below(`.${name}`, compareMember(comparer, pair, before.get(name), now.get(name))),
    )
  }
  return [
    ...differences,
    ...compareIndexes(comparer, pair),
    ...compareOverloads(comparer, types.callsOf(released), types.callsOf(current), direction),
    ...compareOverloads(
      comparer,
      types.constructorsOf(released),
      types.constructorsOf(current),
      direction,
    ),
  ]
}

function compareMember(
  comparer: Comparer,
  { current, direction }: Pair,
  before: Member | undefined,
  now: Member | undefined,
): readonly Difference[] {
  if (now === undefined) {
    const index = comparer.types
      .indexesOf(current)
      .find(({ keyType }) => keyType.flags & TypeFlags.String)
    if (index === undefined) return differ(() => 'is removed')
    return comparer.compare(before!.type, index.valueType, direction)
  }
  if (direction === 'input' && !now.isOptional && (before?.isOptional ?? true)) {
    return differ(() => 'is newly required')
  }
  if (before === undefined) return []
  if (direction === 'output' && now.isOptional && !before.isOptional) {
    return differ(() => 'may now be absent')
  }
  return comparer.compare(before.type, now.type, direction)
}

function compareIndexes(comparer: Comparer, { released, current, direction }: Pair): Difference[] {
  const { types } = comparer
  return types.indexesOf(released).flatMap((before) => {
    const now = types.indexesOf(current).find(({ keyType }) => keyType === before.keyType)
    if (now === undefined)
      return differ(() => `no longer has keys of type ${types.format(before.keyType)}`)
    return below('[key]', comparer.compare(before.valueType, now.valueType, direction))
  })
}

export function compareLists(comparer: Comparer, pair: Pair): Difference[] {
  const { types } = comparer
  const { released, current, direction } = pair
  const [source, target] = direction === 'input' ? [released, current] : [current, released]
  const isMutable = (type: Type): boolean => types.membersOf(type).has('push')
  const isSameKind =
    (released as TypeReference).getTarget() === (current as TypeReference).getTarget()
  if (!isSameKind && isMutable(target) && !isMutable(source)) return describeChange(types, pair)
  if (countRequired(comparer, source) < countRequired(comparer, target))
    return describeChange(types, pair)
  const [before, now] = [types.argumentsOf(released), types.argumentsOf(current)]
  if (types.listKindOf(current) === 'array') {
    return before.flatMap((element) => below('[]', comparer.compare(element, now[0]!, direction)))
  }
  if (types.listKindOf(released) === 'array') {
    if (direction === 'input') return describeChange(types, pair)
    return now.flatMap((element) => below('[]', comparer.compare(before[0]!, element, direction)))
  }
  // A constant list may gain an item at any position.
  const hasGrown = direction === 'output' && now.length > before.length
  return before.flatMap((element, i) => {
    const candidates = hasGrown ? now.slice(i) : now.slice(i, i + 1)
    return below(
      `[${i}]`,
      findClosest(candidates, (one) => comparer.compare(element, one, direction)),
    )
  })
}

function countRequired({ types }: Comparer, list: Type): number {
  if (types.listKindOf(list) !== 'tuple') return 0
  const { elementFlags } = (list as TypeReference).getTarget() as TupleType
  return (elementFlags ?? []).filter((flags) => flags & ElementFlags.Required).length
}
