/** Runs the general path of a SELECT (core/plan-general.ts). */
import { compose } from '../core/compose.ts'
import type { GatheredTable, GeneralPlan } from '../core/select-plans.ts'
import { dbproxyError, refuse } from '../errors.ts'
import { openOn, runQuery, settleAll, type HeldLink } from './links.ts'
import type { Cell, LinkReader, Reader } from './ports.ts'
import { readUnlimited, type ReadContext } from './read-shards.ts'

/**
 * Returns the shard that describes a table. The host is preferred, because the type names must be
 * valid on the host.
 */
export function chooseDescribingShard(
  { host }: GeneralPlan,
  { table, shards }: GatheredTable,
): number {
  return table.shards.includes(host) ? host : shards[0]!
}

/** Whether the client's statement also reads tables of the host, beside the gathered rows. */
export function readsOnHost({ outline, tables }: GeneralPlan): boolean {
  const starts = new Set(
    tables.flatMap(({ references }) => references.map((one) => one.table.start)),
  )
  return outline.tables.some(({ start }) => !starts.has(start))
}

/** @param readContext has a connection for each of the plan's shards, in the same order. */
export async function readGeneral(
  plan: GeneralPlan,
  readContext: ReadContext,
): Promise<Reader<unknown>> {
  const { engine, heldLinks, form, transaction, open } = readContext
  const linkOn = (shard: number): HeldLink => heldLinks[plan.shards.indexOf(shard)]!
  const transfer = await engine.dialect.transfer(plan, (shard, { text, values }) =>
    runQuery(linkOn(shard), text, values),
  )
  const { maxGatherRows, maxGatherBytes } = engine.limits
  const collector = new Collector(plan, maxGatherRows, maxGatherBytes, transfer.maxBytes)
  // One statement for each shard, so that its tables are read in one snapshot.
  const requests = plan.shards.flatMap((shard) => {
    const unionBranches = transfer.queries.filter((_, at) =>
      plan.tables[at]!.shards.includes(shard),
    )
    if (unionBranches.length === 0) return []
    const unionSql = unionBranches.map((branch, at) => [
      at === 0 ? '(' : ' UNION ALL (',
      branch,
      ')',
    ])
    const limitClause = plan.top === undefined ? ` LIMIT ${maxGatherRows + 1}` : ''
    const sql = compose(plan.sql, plan.outline, [unionSql, limitClause])
    return [{ heldLink: linkOn(shard), sql, shape: undefined }]
  })
  const byShard = await settleAll((await open(requests)).map((reader) => collector.take(reader)))
  const rows = plan.tables.map((_, at) => byShard.flatMap((tables) => tables[at] ?? []))
  const host = linkOn(plan.host)
  const finalReader = await transfer.finish(rows, async (sql) => {
    const shape = { form, hiddenCount: 0 }
    if (!readsOnHost(plan)) return openOn(host, sql, shape)
    return (await open([{ heldLink: host, sql, shape }]))[0]!
  })
  return readUnlimited(finalReader, transaction)
}

/**
 * Collects the rows that the shards send for one statement, and enforces the limits on their number
 * and size.
 */
class Collector {
  readonly #plan: GeneralPlan
  readonly #maxRows: number
  readonly #maxBytes: number
  readonly #hostBytes: number
  #rowCount = 0
  #sizeBytes = 0

  constructor(plan: GeneralPlan, maxRows: number, maxBytes: number, hostBytes: number) {
    this.#plan = plan
    this.#maxRows = maxRows
    this.#maxBytes = maxBytes
    this.#hostBytes = hostBytes
  }

  /** Returns the rows of each table, and closes the reader. */
  async take(reader: LinkReader<unknown, unknown>): Promise<string[][]> {
    const tables = this.#plan.tables.map((): string[] => [])
    try {
      for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
        for (const { hidden } of rows) {
          const [index, text, inexactColumn] = hidden
          this.#count(this.#plan.tables[Number(index)]!, text!, inexactColumn!)
          tables[Number(index)]!.push(text!)
        }
      }
      return tables
    } finally {
      await reader.close()
    }
  }

  #count({ table, references }: GatheredTable, text: Cell, inexactColumn: Cell): void {
    if (inexactColumn !== null)
      throw inexactValueError(references[0]!.start, `${table.name}.${inexactColumn}`)
    // MySQL returns NULL for a text that exceeds its maximum packet size.
    this.#sizeBytes += text === null ? Infinity : text.length + 4
    let limit: string | undefined
    if (++this.#rowCount > this.#maxRows) limit = `maxGatherRows (${this.#maxRows})`
    else if (this.#sizeBytes > this.#hostBytes) limit = "the server's max_allowed_packet"
    else if (this.#sizeBytes > this.#maxBytes) limit = `maxGatherBytes (${this.#maxBytes})`
    if (limit === undefined) return
    const message = `the rows of "${table.name}" must be gathered on one shard because ${this.#plan.reason}, but they exceed ${limit}`
    const remedy = `add a condition that uses only columns of "${table.name}", or raise the limit`
    throw dbproxyError('SETTEE_DBPROXY_TOO_LARGE', `${message}; ${remedy}`)
  }
}

export function inexactValueError(start: number, column: string, detail = ''): Error {
  return refuse(
    start,
    `a value of "${column}"${detail} cannot be copied exactly to the shard that combines the rows`,
    'remove the column from the statement, or restrict the shard key to one value',
  )
}
