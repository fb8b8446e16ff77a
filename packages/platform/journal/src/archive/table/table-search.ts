/**
 * Searches the table of an archive, highest order first. SQL selects candidates through the most
 * selective index, and `matches` decides. One statement reads a bounded part of that index, so a
 * search for something rare ends at its time limit with a cursor.
 */
import type { Clock } from '@settee/kit/internal'
import { takeFirst, type ArchiveCursor, type ArchivePage, type ArchiveQuery } from '../search.ts'
import type { SqlValue } from './database.ts'
import { hasAbridgedRecord, keyOf, storedColumns } from './record-rows.ts'
import { toColumnText } from './sql-text.ts'
import type { TableStore } from './table-store.ts'

export interface TableSearchOptions<Item> {
  readonly store: TableStore<Item>
  readonly clock: Clock
  readonly maxSearchMs: number
  /** How many index entries one statement may read. */
  readonly maxScannedRows: number
}

type Condition = readonly [text: string, ...values: SqlValue[]]

interface Plan {
  readonly from: string
  /** The conditions that the chosen index answers, and the others. */
  readonly indexed: readonly Condition[]
  readonly filters: readonly Condition[]
}

const rowsPerStatement = 64

/** @throws the database's error. */
export async function searchTable<Item>(
  options: TableSearchOptions<Item>,
  query: ArchiveQuery<Item>,
): Promise<ArchivePage<Item>> {
  const { orOrder, ...rest } = query
  if (orOrder === undefined) return searchIndex(options, query)
  // An OR in the statement would keep the database from using either index.
  const byOrder = await searchIndex(options, { ...rest, columns: {}, order: orOrder })
  const page = await searchIndex(options, {
    ...rest,
    live: [...(query.live ?? []), ...byOrder.items],
  })
  return { ...page, unreadable: page.unreadable ?? byOrder.unreadable }
}

async function searchIndex<Item>(
  options: TableSearchOptions<Item>,
  query: ArchiveQuery<Item>,
): Promise<ArchivePage<Item>> {
  const { store, clock, maxSearchMs } = options
  const { codec, database } = store.options
  const { limit, matches, isAbridged } = query
  const endMs = clock.monotonic() + maxSearchMs
  const plan = (await mayHaveMatches(store, query)) ? await createPlan(store, query) : undefined
  const found: Item[] = []
  let unreadable: string | undefined
  let position = query.before
  // Two rows at one position count once.
  const hasEnough = (): boolean => takeFirst(codec, found, limit + 1).length > limit
  do {
    const { rows, next } = await selectCandidates(options, plan, position)
    position = next
    for (const row of rows) {
      if (found.length > limit && hasEnough()) break
      let stored = await store.rows.read(database.query, row, true)
      const needsParts =
        typeof stored === 'object' && !isAbridged && hasAbridgedRecord(row) && matches(stored.item)
      if (needsParts) stored = await store.rows.read(database.query, row)
      if (typeof stored === 'string') unreadable ??= stored
      else if (matches(stored.item)) found.push(stored.item)
    }
  } while (position !== undefined && !hasEnough() && clock.monotonic() <= endMs)
  const stop = hasEnough() ? undefined : position
  const isSearched = (item: Item): boolean =>
    stop === undefined || (codec.orderOf(item) - stop.order || codec.idOf(item) - stop.id) >= 0
  const items = takeFirst(codec, [...(query.live ?? []).filter(isSearched), ...found], limit + 1)
  const last = items[limit - 1]!
  const next = items.length > limit ? { order: codec.orderOf(last), id: codec.idOf(last) } : stop
  const hasTimedOut = next !== undefined && items.length < limit
  return { items: items.slice(0, limit), next, hasTimedOut, unreadable }
}

/** Before the first attribute, their table may not exist. */
async function mayHaveMatches<Item>(
  store: TableStore<Item>,
  query: ArchiveQuery<Item>,
): Promise<boolean> {
  if (query.attributes === undefined || store.head.hasAttributes) return true
  return (await store.readHead()).hasAttributes === true
}

async function createPlan<Item>(store: TableStore<Item>, query: ArchiveQuery<Item>): Promise<Plan> {
  const { database, layout } = store.options
  const { order, since = 0, until = Infinity, columns = {} } = query
  const { key, status, name, application, part } = columns
  const toText = (text: string): string => toColumnText(text, store.rows.traits.isAscii)
  const equals = (column: string, text = ''): Condition[] =>
    text === '' ? [] : [[`${column} = ?`, toText(text)]]
  const isUsual = status === layout.usualStatus
  const conditionsByIndex: Record<string, Condition[]> = {
    PRIMARY: order === undefined ? [] : [['ord = ?', order]],
    by_key: equals('item_key', key),
    by_value:
      query.attributes && !key
        ? [
            [
              'attribute = ? AND value = ?',
              ...(await store.attributes.findRarest(query.attributes)),
            ],
          ]
        : [],
    by_status:
      !status || isUsual
        ? []
        : [...equals('status', status), [`status <> '${layout.usualStatus}'`]],
    by_name: equals('name', name),
  }
  const choices = Object.entries(conditionsByIndex).filter(([, list]) => list.length > 0)
  const [index, chosen] = choices.shift() ?? ['PRIMARY', []]
  const indexed: Condition[] = [['cluster = ?', database.cluster], ...chosen]
  const filters = [...choices.flatMap(([, list]) => list), ...equals('application', application)]
  if (isUsual) filters.push(...equals('status', status))
  if (query.isUnusual) filters.push(['status <> ?', layout.usualStatus])
  if (part) filters.push(containsPart(part, toText))
  if (since > 0 || until < Infinity) {
    const { lead, lag } = await store.readHead()
    const toOrder = (at: number, offset: number): number =>
      Math.max(-1, Math.min(Math.round((layout.orderAt?.(at) ?? at) + offset), 2 ** 53))
    indexed.push(['ord >= ? AND ord <= ?', toOrder(since, -lag - 1), toOrder(until, lead + 1)])
    filters.push([
      'ended_ms >= ? AND started_ms < ?',
      Math.floor(since),
      Math.ceil(Math.min(until, 2 ** 53)),
    ])
  }
  if (index === 'by_value') return { from: store.attributes.source, indexed, filters }
  const hint = database.dialect === 'mysql' ? `FORCE INDEX (${index})` : ''
  return { from: `${store.rows.table} ${hint}`, indexed, filters }
}

/** Looks for the longest piece without a backslash, whose escape depends on what follows it. */
function containsPart(part: string, toText: (text: string) => string): Condition {
  const pieces = part.slice(0, 80).split(/\\|\p{Surrogate}/u)
  const text = toText(pieces.reduce((one, other) => (other.length > one.length ? other : one)))
  const columns = ['name', 'item_key', 'application']
  const tests = columns.map((column) => `POSITION(? IN ${column}) > 0`)
  return [`(${tests.join(' OR ')})`, text, text, text]
}

/** Returns the next rows after a position, and where to continue; `next` is undefined at the end. */
async function selectCandidates<Item>(
  { store, maxScannedRows }: TableSearchOptions<Item>,
  plan: Plan | undefined,
  position: ArchiveCursor | undefined,
) {
  if (plan === undefined) return { rows: [], next: undefined }
  const { from, indexed, filters } = plan
  const select = (columns: string, conditions: readonly Condition[], limit: string) =>
    store.options.database.query(
      `SELECT ${columns} FROM ${from} WHERE ${conditions.map(([text]) => text).join(' AND ')}
        ORDER BY ord DESC, item_id DESC LIMIT ${limit}`,
      conditions.flatMap(([, ...values]) => values),
    )
  const range = [...indexed]
  if (position !== undefined) {
    const [order, id] = [position.order, position.id].map((one) => Math.min(one, 2 ** 53))
    range.push(['ord <= ? AND (ord < ? OR item_id < ?)', order!, order!, id!])
  }
  const [edge] =
    filters.length === 0 ? [] : await select('ord', range, `1 OFFSET ${maxScannedRows}`)
  const edgeOrder = edge && Number(edge['ord'])
  if (edgeOrder !== undefined) range.push(['ord >= ?', edgeOrder])
  const rows = await select(storedColumns, [...range, ...filters], String(rowsPerStatement))
  let next = edgeOrder === undefined ? undefined : { order: edgeOrder, id: -1 }
  if (rows.length === rowsPerStatement) {
    const [order, id] = keyOf(rows.at(-1)!)
    next = { order, id }
  }
  // A transaction can end again after a restore. The later end is shown.
  const newestFirst = rows.toSorted((one, other) => {
    const [a, b] = [keyOf(one), keyOf(other)]
    return b[0] - a[0] || b[1] - a[1] || b[2] - a[2]
  })
  return { rows: newestFirst, next }
}
