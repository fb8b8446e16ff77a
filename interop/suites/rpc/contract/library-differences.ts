/** The values of `Values.java` that do not arrive unchanged on both ways, and why. */
import type { HessianDialect } from '@settee/hessian'

export type Outcome =
  | 'same'
  | 'changed as in Java'
  | 'equal in another class'
  | 'better than in Java'
  | 'fail in Java'
  | 'fail in Java, and are refused'
  | 'worse'

type Difference = readonly [Outcome, dialects: string, names: string]

const all = 'dubbo sofa3 sofa4'
const immutableClasses = `immutableList immutableCollection immutableSet immutableSortedSet
  immutableReversedSet immutableMap immutableBiMap immutableSortedMap immutableMultiset immutableTable`
const guavaBehindJdk = `guavaList guavaEmptyList guavaSingleList guavaSubList guavaSetAsList guavaSet
  guavaSortedSet guavaEnumSet guavaKeySet guavaValues guavaMultiset guavaMap guavaEmptyMap
  guavaSingleMap guavaSortedMap guavaEnumMap guavaShared fields`

/** The first match applies. */
const differences: readonly Difference[] = [
  // Java cannot create the declared class.
  ['fail in Java', all, 'multiset biMap declaredEnumMap'],
  ['fail in Java', 'sofa3', immutableClasses],
  // Dubbo refuses Spring's `Unpaged` and the JDK's reversed comparator.
  ['fail in Java', 'dubbo', 'springUnpaged guavaSortedSet guavaReversedSet immutableReversedSet'],
  // sofa-hessian reads no record, and 3.x no enum constant that has a body.
  ['fail in Java', 'sofa3 sofa4', 'money pair'],
  ['changed as in Java', 'sofa4', 'events'],
  ['fail in Java', 'sofa3', 'events guavaEnumSet guavaEnumMap enumSet reasons'],
  // Hessian sends these without their content.
  ['fail in Java', 'dubbo sofa4', 'multimap setMultimap'],
  ['changed as in Java', all, 'multimap setMultimap immutableMultimap'],
  ['fail in Java, and are refused', 'sofa4', 'listOf setOf mapOf streamToList'],
  // Hessian drops microseconds, comparators, and one of two fields with the same name.
  ['changed as in Java', all, 'timestamp'],
  ['changed as in Java', 'sofa3', 'guavaReversedSet'],
  ['changed as in Java', 'dubbo', 'hiding'],
  ['changed as in Java', all, 'springSlice'],
  ['better than in Java', 'sofa3 sofa4', 'hiding'],
  // Java reads these as a HashSet or a HashMap. Settee keeps their order.
  ['better than in Java', all, 'unmodifiableMap unmodifiableSet'],
  ['better than in Java', 'sofa3', 'guavaSet guavaSortedSet guavaKeySet guavaMap'],
  ['equal in another class', 'sofa3', 'guavaSortedMap'],
  // Settee sends a class of the JDK with the same order, because the receiver may lack Guava.
  ['equal in another class', 'dubbo sofa4', `${guavaBehindJdk} enumSet`],
]

export function findDifference(dialect: HessianDialect, name: string): Outcome | undefined {
  return differences.find(
    ([, dialects, names]) => dialects.includes(dialect) && names.split(/\s+/).includes(name),
  )?.[0]
}

/** Results that are better than Java's, but not the original. */
export const betterResults: Readonly<Record<string, string>> = {
  // Java puts the value of the base class into the field of the subclass.
  'sofa4 hiding': 'Model$Hiding(String of the subclass, null)',
}

export const expectedRemarks: readonly RegExp[] = [
  /subclasses are left out.*:(\n {2}.*)*\n {2}\S+QPageRequest \("com\.querydsl\S+" is not on the class/,
  /transient.*:\n {2}\S+Hiding\.cache\n/,
  /the same name:\n {2}\S+Chunk\.pageable \(in \S+SliceImpl\)\n {2}\S+Audited\.id /,
  /only the items of a collection:\n {2}\S+CountedList\.total\n/,
  /multimap without its entries.*:(\n {2}.*)*\n {2}\S+Values\.multimap /,
  /replaces the object.*:\n {2}\S+Values\.token /,
  /lower bound.*:\n {2}\S+Values\.lowerBound\n/,
  /type arguments of their base class:(\n {2}.*)*\n {2}\S+Batch \(as \S+Outcome\)/,
  /keep only milliseconds.*:(\n {2}.*)*\n {2}\S+Values\.timestamp\n/,
  /plain objects.*:\n {2}\S+Fields\.map\n/,
]
