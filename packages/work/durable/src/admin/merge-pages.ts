/**
 * Makes one page of a list from a page of each partition. See list.ts for the three parts of a list.
 *
 * Firing ids rise only within a partition, so the cursors `stuck.ID.ID…` and `open.ID.ID…` have an id
 * for each partition. `ended.TIME.ID` applies to all partitions.
 */
const parts = ['stuck', 'open', 'ended'] as const
export type Part = (typeof parts)[number]

/** A place in the list of one partition. */
interface Position {
  readonly part: Part
  /** The end of an ended firing, and otherwise its start. */
  readonly at: number
  readonly id: number
}

export interface PartitionPage<Entry extends Position> {
  readonly partition: number
  readonly entries: readonly Entry[]
  readonly next: string | null
}

interface Source<Entry> {
  readonly partition: number
  /** Those that were not taken, the next one last. */
  readonly rest: { readonly entry: Entry; readonly position: Position }[]
  readonly next: Position | undefined
}

/** In a cursor, it stands for a partition that has nothing more in that part. */
const lastId = Number.MAX_SAFE_INTEGER

/** Returns the cursor for the list of one partition. One that was added since starts at 0. */
export function narrowCursor(cursor: string | undefined, partition: number): string | undefined {
  if (cursor === undefined || cursor.startsWith('ended.')) return cursor
  const [part, ...ids] = cursor.split('.')
  return `${part}.${ids[partition] ?? 0}`
}

export function mergePages<Entry extends Position>(
  pages: readonly PartitionPage<Entry>[],
  limit: number,
): Omit<PartitionPage<Entry>, 'partition'> {
  if (pages.length === 1) return pages[0]!
  const sources = pages.map(toSource)
  const entries: Entry[] = []
  while (entries.length < limit) {
    const [first] = sources
      .filter(({ rest }) => rest.length > 0)
      .sort((one, other) => compare(one.rest.at(-1)!.position, other.rest.at(-1)!.position))
    if (first === undefined) break
    if (sources.some((one) => mayHaveEarlier(one, first.rest.at(-1)!.position))) break
    entries.push(first.rest.pop()!.entry)
  }
  return { entries, next: joinCursor(sources) }
}

/** A delayed start has a later time than the firings after it, and must not hold them back. */
function toSource<Entry extends Position>(page: PartitionPage<Entry>): Source<Entry> {
  const rest: Source<Entry>['rest'] = []
  for (const entry of page.entries.toReversed()) {
    const { part, id } = entry
    const later = rest.at(-1)?.position
    const at = part !== 'ended' && later?.part === part ? Math.min(entry.at, later.at) : entry.at
    rest.push({ entry, position: { part, at, id } })
  }
  return { partition: page.partition, rest, next: parseCursor(page.next) }
}

function parseCursor(cursor: string | null): Position | undefined {
  if (cursor === null) return undefined
  const [part, first, second] = cursor.split('.') as [Part, string, string?]
  if (part === 'ended') return { part, at: Number(first), id: Number(second) }
  return { part, at: 0, id: Number(first) }
}

function compareParts(one: Position, other: Position): number {
  return parts.indexOf(one.part) - parts.indexOf(other.part)
}

function compare(one: Position, other: Position): number {
  const order = one.at - other.at || one.id - other.id
  return compareParts(one, other) || (one.part === 'ended' ? -order : order)
}

/**
 * Whether the next cursor would pass matches of a search that has stopped at its time limit. Within
 * the stuck and the open ones it cannot, because each partition keeps its own place.
 */
function mayHaveEarlier({ rest, next }: Source<unknown>, position: Position): boolean {
  if (rest.length > 0 || next === undefined) return false
  return (position.part === 'ended' ? compare(next, position) : compareParts(next, position)) < 0
}

/** Returns the position after which the rest of a partition's list follows. */
function resumeAt({ rest, next }: Source<unknown>): Position | undefined {
  const position = rest.at(-1)?.position
  return position ? { ...position, id: position.id + (position.part === 'ended' ? 1 : -1) } : next
}

function joinCursor(sources: readonly Source<unknown>[]): string | null {
  const positions = new Map(sources.map((one) => [one.partition, resumeAt(one)]))
  const [first] = [...positions.values()].filter((one) => one !== undefined).sort(compare)
  if (first === undefined) return null
  if (first.part === 'ended') return `ended.${first.at}.${first.id}`
  const ids = Array.from({ length: Math.max(...positions.keys()) + 1 }, (_, partition) => {
    const position = positions.get(partition)
    if (position?.part === first.part) return position.id
    return positions.has(partition) ? lastId : 0
  })
  return `${first.part}.${ids.join('.')}`
}
