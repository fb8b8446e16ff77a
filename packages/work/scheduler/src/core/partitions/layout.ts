/**
 * The stored map from work to partitions. Partition 0 decides it, and every partition has a copy.
 *
 * Nothing that is stored ever moves. A change of the layout only says where new ids go, so an id
 * may be in any partition that has owned it before. Ownership never returns to such a partition,
 * except that a gathered family returns to partition 0 for good.
 *
 *     family:   in partition 0 ─► spread by id ─► gathered in partition 0
 */
import { flag, list, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { ValueOf } from '@settee/kit/internal/fields'
import { familyOf } from '../../protocol/job-name.ts'
import { slotCount, slotOf, type PartitionMap } from '../../protocol/partition-map.ts'

/** `since` is the version of the layout that gave the family its present placement. */
const family = struct({ name: text, isGathered: flag, since: uint })
/** The only partition that may start the runs of a unit; none while the turn changes. */
const turn = struct({ unit: text, holder: optional(uint), since: uint })

/** @format */
export const layoutField = struct({
  version: uint,
  /** One for each partition. It is empty for partition 0, and until a journal has stated its id. */
  journalIds: list(text),
  /** The partition of each slot, after each growth. Before the first, partition 0 has all slots. */
  tables: list(list(uint)),
  /** The version that added the last table. */
  grownIn: uint,
  families: list(family),
  turns: list(turn),
  /** A hash of the versions of the jobs in `families`. */
  definitions: uint,
  lastEarlyToken: uint,
  /** Every new token is greater. */
  minToken: uint,
})

export type Layout = ValueOf<typeof layoutField>
export type Family = ValueOf<typeof family>
export type Turn = ValueOf<typeof turn>

interface LayoutIndex extends PartitionMap {
  readonly families: ReadonlyMap<string, Family>
  readonly turns: ReadonlyMap<string, Turn>
}

// prettier-ignore
export const emptyLayout: Layout = {
  version: 0, journalIds: [''], tables: [], grownIn: 0, families: [], turns: [], definitions: 0,
  lastEarlyToken: 0, minToken: 0,
}

const indexes = new WeakMap<Layout, LayoutIndex>()

export function indexOf(layout: Layout): LayoutIndex {
  let index = indexes.get(layout)
  if (index === undefined) {
    const { journalIds, lastEarlyToken, tables, families, turns } = layout
    index = {
      count: journalIds.length,
      lastEarlyToken,
      slots: tables.at(-1) ?? [],
      spread: new Set(families.filter((one) => !one.isGathered).map((one) => one.name)),
      families: new Map(families.map((one) => [one.name, one])),
      turns: new Map(turns.map((one) => [one.unit, one])),
    }
    indexes.set(layout, index)
  }
  return index
}

/** Returns the partition that takes new ids with this `familyCallName`. */
export function ownerOf(layout: Layout, job: string, name: string): number {
  const { spread, slots } = indexOf(layout)
  return spread.has(familyOf(job)) ? (slots[slotOf(name)] ?? 0) : 0
}

/** Returns the other partitions that have taken ids with this `familyCallName`, the latest first. */
export function earlierOwnersOf(layout: Layout, job: string, name: string): number[] {
  if (!indexOf(layout).families.has(familyOf(job))) return []
  const [slot, owner] = [slotOf(name), ownerOf(layout, job, name)]
  const owners: number[] = []
  for (let i = layout.tables.length - 1; i >= -1; i--) {
    const one = layout.tables[i]?.[slot] ?? 0
    if (one !== owner && one !== owners.at(-1)) owners.push(one)
  }
  return owners
}

/** From this version on, no earlier owner takes new ids of the job. */
export function sealedVersionOf(layout: Layout, job: string): number {
  return Math.max(layout.grownIn, indexOf(layout).families.get(familyOf(job))?.since ?? 0)
}

/** The number of partitions that have slots. */
export function countOwners({ tables }: Layout): number {
  return Math.max(0, ...(tables.at(-1) ?? [])) + 1
}

/** Returns the next table, in which the new partitions have their share and no other slot moves. */
export function growTable(layout: Layout, count: number): number[] {
  const slots = [...(layout.tables.at(-1) ?? Array.from({ length: slotCount }, () => 0))]
  const firstNew = countOwners(layout)
  const sizes = Array.from({ length: count }, () => 0)
  for (const owner of slots) sizes[owner]!++
  for (let partition = firstNew; partition < count; partition++) {
    while (sizes[partition]! < Math.floor(slotCount / count)) {
      const donor = sizes.indexOf(Math.max(...sizes.slice(0, firstNew)))
      slots[slots.lastIndexOf(donor)] = partition
      sizes[donor]!--
      sizes[partition]!++
    }
  }
  return slots
}
