/**
 * Compares rows by their exposed values. Where the engine cannot know the order exactly, a server
 * ranks the values.
 */
import { systemClock } from '@settee/kit/internal'
import { compareDecimals } from '../core/decimal.ts'
import type { SortKey } from '../core/select-plans.ts'
import type { Comparable, Dialect, ExposedValue } from './dialect.ts'
import type { Cell, Column, LinkRow, Server } from './ports.ts'
import { valueRules } from './value-rules.ts'

export type Row = LinkRow<unknown>
/** Compares two indexes into a list. */
export type Comparer = (one: number, other: number) => number
export type Direction = Pick<SortKey, 'isDescending' | 'isNullFirst'>
/** For `equality`, any order will do in which equal values are neighbours. */
export type Purpose = 'order' | 'equality'

/** The order of a list of values. `compare` is defined only for those that are not null. */
export interface Ordering {
  readonly values: readonly unknown[]
  readonly compare: Comparer
}

type Values = readonly (ExposedValue | null)[]

export class Sorter {
  readonly #dialect: Dialect
  readonly #columns: readonly Column[]
  readonly #servers: readonly Server[]

  /** @param sources the first has described `columns`. Type ids differ between servers. */
  constructor(
    dialect: Dialect,
    columns: readonly Column[],
    sources: readonly { readonly server: Server }[],
  ) {
    this.#dialect = dialect
    this.#columns = columns
    this.#servers = sources.map(({ server }) => server)
  }

  async comparerOf(rows: readonly Row[], keys: readonly SortKey[]): Promise<Comparer> {
    const orderings = keys.map(async ({ index }) => {
      const values = rows.map((row) => this.valueAt(row, index))
      return (await this.findOrdering(values, 'order')) ?? this.rank(values)
    })
    return chainOrderings(await Promise.all(orderings), keys)
  }

  valueAt(row: Row, index: number): ExposedValue | null {
    const width = this.#dialect.expose.length
    const value = {
      column: this.#columns[index * width]!,
      cells: row.hidden.slice(index * width, (index + 1) * width),
    }
    return this.#dialect.isNull(value) ? null : value
  }

  /** Returns undefined if only a server can compare the values. */
  async findOrdering(values: Values, purpose: Purpose): Promise<Ordering | undefined> {
    const comparables = values.map((value) => value && this.#dialect.comparableOf(value))
    if (!comparables.includes(undefined)) return orderBy(comparables, compareNatively)
    const rules = valueRules[this.#dialect.name]
    const first = values.find((value) => value !== null)!
    if (rules.exactTypes.has(first.column.type))
      return orderBy(
        values.map((value) => value && rules.numberOf(value)),
        compareDecimals,
      )
    // Each row names its collation, because ALTER TABLE changes it on one shard after the other.
    const name = rules.collationOf(first)
    const keys = values.map(
      (value) =>
        value && (name && rules.collationOf(value) === name ? rules.keyOf(value) : undefined),
    )
    if (keys.includes(undefined)) return undefined
    const facts = await Promise.all(
      this.#servers.map((server) => describeCollation(this.#dialect, server, name!)),
    )
    const [decides, pad] = facts[0]!
    if (facts.some((one) => one.join() !== facts[0]!.join())) return undefined
    if (decides !== 'order' && decides !== purpose) return undefined
    return orderBy(keys, pad ? (one, other) => comparePadded(one, other, pad) : compareNatively)
  }

  /** Sends the distinct values to a server. */
  async rank(values: Values): Promise<Ordering> {
    const texts = values.map((value) => value?.cells.join('\0'))
    const distinct = new Map(values.flatMap((value, at) => (value ? [[texts[at], value]] : [])))
    const ranks =
      distinct.size === 1
        ? [1]
        : await this.#dialect.rank([...distinct.values()], (sql) => this.#servers[0]!.runQuery(sql))
    const rankByText = new Map(distinct.keys().map((text, at) => [text, ranks[at]]))
    return orderBy(
      texts.map((text) => rankByText.get(text) ?? null),
      compareNatively,
    )
  }
}

export function orderBy<Key>(
  values: readonly (Key | null | undefined)[],
  compare: (one: Key, other: Key) => number,
): Ordering {
  return { values, compare: (one, other) => compare(values[one]!, values[other]!) }
}

/** Without a direction, the order is ascending with NULL first. */
export function chainOrderings(
  orderings: readonly Ordering[],
  directions: readonly Direction[] = [],
): Comparer {
  return (one, other) => {
    for (let at = 0; at < orderings.length; at++) {
      const { values, compare } = orderings[at]!
      const isNull = values[one] === null
      if (isNull !== (values[other] === null))
        return isNull === (directions[at]?.isNullFirst ?? true) ? -1 : 1
      const order = isNull ? 0 : compare(one, other)
      if (order !== 0) return directions[at]?.isDescending ? -order : order
    }
    return 0
  }
}

function compareNatively(one: Comparable, other: Comparable): number {
  return one < other ? -1 : Number(one > other)
}

/** Trimming would be wrong: under PAD SPACE, "a" followed by a tab comes before "a". */
function comparePadded(one: string, other: string, pad: string): number {
  if (one.length > other.length) return -comparePadded(other, one, pad)
  const isPrefix = one.length < other.length && other.startsWith(one)
  return compareNatively(isPrefix ? one.padEnd(other.length, pad) : one, other)
}

/** The time after which a server is asked again, because it may have been upgraded. */
const collationCacheMs = 60_000
const collationCaches = new WeakMap<
  Server,
  { readonly expiresAt: number; readonly rows: Map<string, Promise<readonly Cell[]>> }
>()

/** Returns the row of `ValueRules.collationSql`, or an empty row if it cannot be read. */
function describeCollation(
  dialect: Dialect,
  server: Server,
  name: string,
): Promise<readonly Cell[]> {
  const now = systemClock.monotonic()
  if ((collationCaches.get(server)?.expiresAt ?? -Infinity) < now)
    collationCaches.set(server, { expiresAt: now + collationCacheMs, rows: new Map() })
  const { rows } = collationCaches.get(server)!
  if (!rows.has(name)) {
    const sql = valueRules[dialect.name].collationSql(name)
    const reading = sql === undefined ? Promise.resolve([]) : server.runQuery(sql)
    rows.set(
      name,
      reading.then(
        ([row = []]) => row,
        () => [],
      ),
    )
  }
  return rows.get(name)!
}
