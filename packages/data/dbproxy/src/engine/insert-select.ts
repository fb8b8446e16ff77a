/**
 * PostgreSQL: handles an INSERT whose SELECT cannot run on the shards of its new rows, such as an
 * ORM's INSERT with `unnest` or a VALUES list. The SELECT runs first, and its rows become VALUES of
 * the same types.
 */
import { isSetteeError } from '@settee/kit/internal'
import { commas, compose, type Piece, type Sql } from '../core/compose.ts'
import { tableOf } from '../core/context.ts'
import type { Execution } from '../core/execution.ts'
import type { Insert } from '../core/outline.ts'
import { textLiteral } from '../core/plan-update.ts'
import { planStatement } from '../core/plan.ts'
import type { TableName } from '../core/ranges.ts'
import type { WritePlan } from '../core/write-plan.ts'
import { runQuery, readAll, sizeOf } from './links.ts'
import type { Cell } from './ports.ts'
import { closeAll, completedReader } from './read-shards.ts'
import { readTraits } from './run-plan.ts'
import type { SessionContext } from './session-context.ts'
import { readInSnapshot } from './statement-snapshot.ts'
import { readOperand } from './route-cache.ts'

/**
 * Why the INSERT cannot run unchanged. Undefined if it can, or if the statement is not INSERT …
 * SELECT.
 */
export function findInsertSelectRefusal(execution: Execution): Error | undefined {
  const { body } = execution.outline
  if (body.kind !== 'insert' || body.select === undefined) return undefined
  try {
    planStatement(execution)
    return undefined
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_DBPROXY_REFUSED')) return error
    throw error
  }
}

/**
 * @returns the INSERT with VALUES, or a plan that inserts nothing if the SELECT returns no rows.
 * @throws `refusal` if the result of the SELECT is not simply the union of the shards' results.
 */
export async function selectIntoValues(
  session: SessionContext,
  execution: Execution,
  refusal: Error,
): Promise<Sql | WritePlan> {
  const { sql, outline, context } = execution
  const insert = outline.body as Insert
  const { head, source } = insert
  // The rewritten INSERT has no WITH clause, so a name in a subquery of ON CONFLICT or RETURNING
  // could then refer to a different table.
  if (insert.rest.with.length > 0 && insert.rest.subqueries.length > 0) throw refusal
  const query = compose(sql, outline, [head, 'SELECT * FROM (', source, ') selected'])
  const selectPlan = await planSelect(session, query, execution)
  if (selectPlan === undefined) throw refusal
  const { rows, types } = await readRows(session, query, selectPlan)
  const withSource = (newSource: Piece): Sql =>
    compose(sql, outline, [
      { start: head.end, end: source.start },
      newSource,
      { start: source.end, end: outline.end },
    ])
  if (rows.length === 0) {
    const emptyInsert = withSource(['SELECT ', commas(types.map(() => 'NULL')), ' WHERE false'])
    const shard = tableOf(context, insert.table)?.shards[0] ?? 0
    return { kind: 'write', parts: [{ shard, sql: emptyInsert }], isBroadcast: false }
  }
  const { outputs } = insert.select!
  const hasStar = outputs.some(({ star }) => star !== undefined)
  // A bare string, NULL or parameter gets no cast, because in an INSERT it takes the type of its
  // column.
  const casts = types.map((type, at) => {
    const operand = hasStar ? undefined : outputs[at]?.operand
    return operand !== undefined && operand.kind !== 'number' && type === 'text' ? '' : `::${type}`
  })
  const valueOf = (cell: Cell, at: number): string =>
    (cell === null ? 'NULL' : textLiteral(cell, 'postgres')) + casts[at]
  return withSource(`VALUES ${rows.map((row) => `(${row.map(valueOf).join()})`).join()} `)
}

interface SelectPlan {
  readonly shards: readonly number[]
  readonly tables: readonly TableName[]
  readonly locks: boolean
}

async function readRows(
  session: SessionContext,
  query: Sql,
  { shards, tables, locks }: SelectPlan,
): Promise<{ rows: (readonly Cell[])[]; types: readonly Cell[] }> {
  let rows: (readonly Cell[])[] = []
  let types: readonly Cell[] = []
  const reader = await readInSnapshot(session, {
    shards,
    text: query.text,
    tables,
    accessOn: () => ({ ...readTraits, reads: locks ? 'locked rows' : 'rows' }),
    readsLater: false,
    async run(heldLinks, open) {
      const readers = await open(
        heldLinks.map((heldLink) => ({ heldLink, sql: query, shape: undefined })),
      )
      let remainingBytes = session.engine.limits.maxMergeBytes
      rows = []
      try {
        for (const shardReader of readers) {
          const shardRows = await readAll(shardReader, remainingBytes)
          remainingBytes -= sizeOf(shardRows)
          for (const { hidden } of shardRows) rows.push(hidden)
        }
      } finally {
        await closeAll(readers)
      }
      const names = readers[0]!.hiddenColumns.map(
        ({ type }) => `pg_catalog.format_type(${type}, -1)`,
      )
      types = (await runQuery(heldLinks[0]!, `SELECT ${names.join()}`))[0]!
      return completedReader(readers[0]!.summary)
    },
  })
  await reader!.close()
  return { rows, types }
}

async function planSelect(
  session: SessionContext,
  query: Sql,
  { context }: Execution,
): Promise<SelectPlan | undefined> {
  const parsed = await session.parse(query.text)
  if (parsed.kind !== 'one' || parsed.outline.body.kind !== 'select') return undefined
  const { outline } = parsed
  const writes = outline.calls.some(
    ({ name }) => context.definitions.volatile.has(name) || context.grammar.stateful.test(name),
  )
  // Outside a transaction, the locks of the SELECT would be released before the INSERT begins.
  if (writes || (parsed.outline.body.locks && session.transaction === undefined)) return undefined
  const plan = planStatement({
    sql: query,
    outline,
    context,
    read: (operand, type) => readOperand(operand, type, query.values, session.frontend),
  })
  const facts = { tables: outline.tables, locks: parsed.outline.body.locks }
  if (plan.kind === 'one')
    return { shards: [plan.shard < 0 ? session.preferredShard : plan.shard], ...facts }
  return plan.kind === 'stream' ? { shards: plan.shards, ...facts } : undefined
}
