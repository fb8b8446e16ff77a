/** Groups, aggregates and sorts the partial rows of a gather plan inside the engine. */
import {
  addDecimals,
  averageAsMysql,
  averageAsPostgres,
  compareDecimals,
  formatDecimal,
} from '../core/decimal.ts'
import { isCalculated, type EngineCombination, type Total } from '../core/plan-combination.ts'
import type { Dialect } from './dialect.ts'
import type { CellSource, LinkReader } from './ports.ts'
import type { RowMeter } from './row-meter.ts'
import {
  chainOrderings,
  orderBy,
  type Comparer,
  type Ordering,
  type Purpose,
  type Row,
  type Sorter,
} from './sorter.ts'
import { valueRules } from './value-rules.ts'

/** The outputs of one group, then its sort keys, then the operand of HAVING. */
export type Group = readonly CellSource<unknown>[]

type AnyReader = LinkReader<unknown, unknown>

const unsignedFlag = 32

export class Combiner {
  /** Whether a server may rank the values that the engine cannot compare. */
  mayRank = false
  readonly #dialect: Dialect
  readonly #plan: EngineCombination
  readonly #readers: readonly AnyReader[]
  readonly #sorter: Sorter
  readonly #totals: readonly Total[]
  readonly #scales: readonly number[]

  constructor(
    dialect: Dialect,
    plan: EngineCombination,
    readers: readonly AnyReader[],
    sorter: Sorter,
  ) {
    this.#dialect = dialect
    this.#plan = plan
    this.#readers = readers
    this.#sorter = sorter
    this.#totals = [...plan.outputs, ...plan.order, ...(plan.having ? [plan.having] : [])]
    this.#scales = readers[0]!.scales ?? []
  }

  /**
   * Returns the groups in the order of the result, or undefined if a database must compute them.
   * @param rows all partial rows of some groups.
   * @param earlierGroups further groups to sort among them.
   */
  async combine(
    rows: readonly Row[],
    earlierGroups: readonly Group[] = [],
  ): Promise<Group[] | undefined> {
    if (!this.#hasExactTypes()) return undefined
    const { groupIndexes, having } = this.#plan
    const keys = await allDefined(
      groupIndexes.map((index) => this.#orderingOf(rows, index, 'equality')),
    )
    const reducers =
      keys &&
      (await allDefined(
        this.#totals.map((total, at) => this.#reducerOf(total, rows, this.#scales[at] ?? 0)),
      ))
    if (keys === undefined || reducers === undefined) return undefined
    const indexes = rows.map((_, at) => at)
    const groups = (
      keys.length === 0 ? [indexes] : splitIntoEqual(indexes, chainOrderings(keys))
    ).map((members) => reducers.map((reduce) => reduce(members)))
    const isKept = (group: Group): boolean => {
      const total = group.at(-1)
      return (
        typeof total === 'string' && having!.signs.includes(compareDecimals(total, having!.number))
      )
    }
    return this.#sort(earlierGroups.concat(having ? groups.filter(isKept) : groups))
  }

  /** Builds the row for the client. */
  readonly assemble = (group: Group): unknown =>
    this.#readers[0]!.assemble!(group.slice(0, this.#plan.outputs.length))

  /** Estimates the size of the groups' values. `meter` gets the partial rows that they keep in memory. */
  measure(groups: readonly Group[], meter: RowMeter): number {
    const rows = groups.flat().filter((source): source is Row => source instanceof Object)
    meter([...new Set(rows)])
    return groups.reduce((sum, group) => sum + this.#sizeOf(group), 0)
  }

  #sizeOf(group: Group): number {
    const width = this.#dialect.expose.length
    return group.reduce((sum, source, at) => {
      const text =
        typeof source === 'string' ? source : source?.hidden[this.#totals[at]!.index * width]
      return sum + 8 + (text?.length ?? 0)
    }, 32)
  }

  /** Cells are copied between the rows of all shards, whose types differ during an ALTER TABLE. */
  #hasExactTypes(): boolean {
    const { name, expose } = this.#dialect
    const columns = this.#readers[0]!.hiddenColumns
    const isLikeFirst = (reader: AnyReader): boolean =>
      reader.assemble !== undefined &&
      reader.hiddenColumns.every(
        ({ type, decimals, flags = 0 }, at) =>
          type === columns[at]!.type &&
          decimals === columns[at]!.decimals &&
          ((flags ^ (columns[at]!.flags ?? 0)) & unsignedFlag) === 0,
      )
    const isExact = ({ kind, index }: Total): boolean =>
      (kind !== 'sum' && kind !== 'avg') ||
      valueRules[name].exactTypes.has(columns[index * expose.length]!.type)
    return this.#readers.every(isLikeFirst) && this.#totals.every(isExact)
  }

  async #orderingOf(
    rows: readonly (Row | null)[],
    index: number,
    purpose: Purpose,
  ): Promise<Ordering | undefined> {
    const values = rows.map((row) => row && this.#sorter.valueAt(row, index))
    const ordering = await this.#sorter.findOrdering(values, purpose)
    return ordering ?? (this.mayRank ? this.#sorter.rank(values) : undefined)
  }

  /** Returns the function that computes a total from the indexes of a group's rows. */
  async #reducerOf(
    total: Total,
    rows: readonly Row[],
    scale: number,
  ): Promise<((members: number[]) => Group[number]) | undefined> {
    const { kind, index, isDistinct } = total
    if (kind === 'group') return ([first]) => rows[first!]!
    const calculate = (members: number[]): string | null =>
      this.#calculate(
        total,
        members.map((at) => rows[at]!),
        scale,
      )
    if (isCalculated(total) && !isDistinct) return calculate
    const ordering = await this.#orderingOf(rows, index, isDistinct ? 'equality' : 'order')
    if (ordering === undefined) return undefined
    return (members) => {
      const present = members.filter((at) => ordering.values[at] !== null)
      const distinct = splitIntoEqual(present, ordering.compare).map(([first]) => first!)
      if (isDistinct) return kind === 'count' ? String(distinct.length) : calculate(distinct)
      return distinct.length === 0 ? null : rows[distinct.at(kind === 'min' ? 0 : -1)!]!
    }
  }

  #calculate(total: Total, rows: readonly Row[], scale: number): string | null {
    const { kind, index, countIndex, isZeroIfNull } = total
    const { name } = this.#dialect
    const numbersAt = (at: number): string[] =>
      rows
        .flatMap((row) => this.#sorter.valueAt(row, at) ?? [])
        .map((value) => valueRules[name].numberOf(value))
    const addends = numbersAt(index)
    if (addends.length === 0 && kind !== 'count')
      return isZeroIfNull ? formatDecimal({ units: 0n, scale }) : null
    const sum = addDecimals(addends)
    if (kind !== 'avg') return sum
    const count = BigInt(
      countIndex === undefined ? addends.length : addDecimals(numbersAt(countIndex)),
    )
    return name === 'mysql' ? averageAsMysql(sum, count, scale) : averageAsPostgres(sum, count)
  }

  async #sort(groups: Group[]): Promise<Group[] | undefined> {
    const { order, outputs } = this.#plan
    const orderings = await allDefined(
      order.map(async (total, at) => {
        const sources = groups.map((group) => group[outputs.length + at])
        if (isCalculated(total)) return orderBy(sources as (string | null)[], compareDecimals)
        return this.#orderingOf(sources as (Row | null)[], total.index, 'order')
      }),
    )
    return (
      orderings &&
      groups
        .map((_, at) => at)
        .toSorted(chainOrderings(orderings, order))
        .map((at) => groups[at]!)
    )
  }
}

async function allDefined<Value>(
  promises: readonly Promise<Value | undefined>[],
): Promise<Value[] | undefined> {
  const values = await Promise.all(promises)
  return values.includes(undefined) ? undefined : (values as Value[])
}

/** Sorts the indexes, and returns the runs of equal values. */
function splitIntoEqual(indexes: readonly number[], compare: Comparer): number[][] {
  const runs: number[][] = []
  for (const at of indexes.toSorted(compare)) {
    const run = runs.at(-1)
    if (run !== undefined && compare(run[0]!, at) === 0) run.push(at)
    else runs.push([at])
  }
  return runs
}
