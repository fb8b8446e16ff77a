/** Classifies the classes that Hessian sends as a list or a map. */
import type { TypeUse } from '../class-path/signature.ts'
import { objectUse, type Ancestor } from './generics.ts'
import { findCollectionKind } from './jdk.ts'

export interface CollectionType {
  readonly kind: 'list' | 'set' | 'map'
  /** The element, or the key and the value. */
  readonly parts: readonly TypeUse[]
  /** Whether the class promises an order of its keys. */
  readonly isOrdered: boolean
}

const orderedMap =
  /^(java\..*(Linked|Sequenced|Sorted|Navigable|Tree|SkipList)|com\.google\.common\.collect\.Immutable)\w*Map$/
const mapWithoutNullKeys =
  /^(java\..*(Concurrent|Enum|Hashtable|Properties)|com\.google\.common\.collect\.Immutable)\w*$/
const untypedContainer = /^com\.google\.common\.collect\.(Table|RangeSet|RangeMap)$/
const naturallySortedMap = /^java\..*(Sorted|Navigable|Tree)Map$/

/** @param ancestors of the type, beginning with itself. */
export function findCollectionType(ancestors: readonly Ancestor[]): CollectionType | undefined {
  const extendsAny = (pattern: RegExp): boolean =>
    ancestors.some(({ use }) => pattern.test(use.name))
  for (const [index, { use }] of ancestors.entries()) {
    const kind = findCollectionKind(use.name)
    // Hessian writes the fields of a class that is only iterable.
    if (kind === undefined || (use.name === 'java.lang.Iterable' && index > 0)) continue
    const [first = objectUse, second = objectUse] = use.parts
    if (kind !== 'map') return { kind, parts: [first], isOrdered: true }
    // Hessian drops the comparator that might allow null.
    const refusesNull = extendsAny(mapWithoutNullKeys) || extendsAny(naturallySortedMap)
    const key = refusesNull ? { isNullable: false, ...first } : first
    return { kind, parts: [key, second], isOrdered: extendsAny(orderedMap) }
  }
  return undefined
}

/** Guava's containers that are neither a collection nor a map, and whose fields are private details. */
export function findGuavaContainer(
  ancestors: readonly Ancestor[],
): 'multimap' | 'untypedClass' | undefined {
  const names = ancestors.map(({ use }) => use.name)
  if (names.includes('com.google.common.collect.Multimap')) return 'multimap'
  return names.some((name) => untypedContainer.test(name)) ? 'untypedClass' : undefined
}
