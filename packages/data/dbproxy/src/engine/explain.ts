/** Explains how a statement would be routed, using only the rules. No database is queried. */
import { isSetteeError } from '@settee/kit/internal'
import { compose } from '../core/compose.ts'
import { tableOf, type Context } from '../core/context.ts'
import { maxWeighedBytes } from '../core/fast-path-support.ts'
import { compileRules } from '../core/layout.ts'
import type { ReadOperand } from '../core/narrow.ts'
import type { Outline } from '../core/outline.ts'
import { sourceOf } from '../core/plan-general.ts'
import type { ReadPlan } from '../core/plan-read.ts'
import {
  findDistributedName,
  unanalyzableError,
  shardsOfSchemaChange,
} from '../core/plan-schema.ts'
import { planStatement } from '../core/plan.ts'
import type { WritePart } from '../core/write-plan.ts'
import { noDefinitions } from './catalog.ts'
import type { Dialect } from './dialect.ts'
import { findInsertSelectRefusal } from './insert-select.ts'
import type { Finding } from './options.ts'

export interface Explanation {
  readonly verdict: Finding['verdict']
  readonly shards: readonly string[]
  /**
   * The path of a cross-shard read. A fast path falls back to the general path if the shards report
   * an unsupported type.
   */
  readonly path?: ReadPlan['kind']
  readonly steps: readonly string[]
  readonly reason?: string
  /** Counted from 1, in the whole text. */
  readonly position?: number
}

/** The values that are assumed for parameters. */
const samples = {
  integer: '1',
  text: 'a',
  uuid: '0'.repeat(32),
  timestamp: '2000-01-01',
  timestamptz: '2000-01-01Z',
}

/**
 * Returns one explanation for each statement of the text.
 * @throws SETTEE_DBPROXY_BAD_RULES.
 */
export async function explain(
  dialect: Dialect,
  rules: unknown,
  text: string,
): Promise<readonly Explanation[]> {
  const { to: layout, shards: shardNames } = compileRules(rules)
  const context = {
    grammar: dialect,
    layout,
    shardNames,
    definitions: noDefinitions,
    factsOf: () => undefined,
  }
  const parse = await dialect.loadParser()
  const explainText = (part: string, offset: number): Explanation[] => {
    try {
      const parsed = parse(part, '')
      if (parsed.kind === 'one') return [explainStatement(part, parsed.outline, context)]
      if (parsed.kind === 'many')
        return parsed.texts.flatMap((one) => explainText(one, text.indexOf(one)))
      return [{ verdict: 'refused', shards: [], steps: [], reason: parsed.error.message }]
    } catch (error) {
      if (!isSetteeError(error)) throw error
      const { position, reason, wayOut: remedy } = error.details as Partial<Record<string, string>>
      const details =
        remedy === undefined
          ? { reason: error.message }
          : { reason: `${reason}; ${remedy}`, position: Number(position) + offset }
      return [{ verdict: 'refused', shards: [], steps: [], ...details }]
    }
  }
  return explainText(text, 0)
}

function explainStatement(text: string, outline: Outline, context: Context): Explanation {
  const { body } = outline
  const notes = new Set<string>()
  const describe = (
    shards: readonly number[],
    multiShardVerdict: Finding['verdict'],
    ...steps: string[]
  ): Explanation => ({
    verdict: shards.length > 1 ? multiShardVerdict : 'one',
    shards: shards.map((shard) => context.shardNames[Math.max(shard, 0)]!),
    steps: [...steps, ...notes],
  })
  if (body.kind === 'control' || body.kind === 'setting')
    return describe([], 'one', 'runs on each shard that the session uses')
  if (body.kind === 'schema')
    return describe(
      shardsOfSchemaChange(body, outline, context),
      'cross',
      'runs unchanged on each shard',
    )
  const distributedName = body.kind === 'other' ? findDistributedName(text, context) : undefined
  if (distributedName !== undefined) throw unanalyzableError(distributedName)
  const read: ReadOperand = (operand, type) => {
    if (operand.kind !== 'parameter') return operand.kind === 'null' ? null : operand.text
    notes.add(
      'all parameters were given the same sample value; replace them with literals to see the real shards',
    )
    return samples[type]
  }
  const execution = { sql: { text, values: [] }, outline, context, read }
  const isList = body.kind === 'insert' && outline.tables.length === 1
  if (
    isList &&
    context.grammar.name === 'postgres' &&
    findInsertSelectRefusal(execution) !== undefined
  ) {
    const shards = tableOf(context, body.table)?.shards ?? [0]
    return describe(
      shards,
      'cross',
      'the SELECT runs first, and each shard gets its rows as VALUES',
    )
  }
  let plan = planStatement(execution)
  if (plan.kind === 'ids') {
    const generatedColumns = plan.demands
      .filter(({ rows }) => rows.length > 0)
      .map(({ column }) => column)
    if (generatedColumns.length > 0)
      notes.add(`the ids of ${generatedColumns.join(', ')} are examples`)
    plan = plan.fill(plan.demands.map(({ kind, rows }) => rows.map((row) => sampleId(kind, row))))
  }
  if (plan.kind === 'lookup' || plan.kind === 'ids') {
    const queries = plan.kind === 'lookup' ? plan.queries : []
    const steps = formatParts(queries, context)
    const shards = [...new Set(queries.map(({ shard }) => shard))]
    const lastStep =
      'the results of these queries decide which shards are written; the statement is refused if a row would have to move'
    return describe(shards, 'cross', ...steps, lastStep)
  }
  if (plan.kind === 'one') return describe([plan.shard], 'one', 'is forwarded unchanged')
  if (plan.kind === 'write') {
    const steps = formatParts(plan.parts, context)
    const end = steps.length > 1 ? ['commits as one global transaction'] : []
    const shards = plan.parts.map(({ shard }) => shard)
    return describe(shards, 'cross', ...steps, ...end)
  }
  return { ...describe(plan.shards, 'scatter', ...stepsOf(plan, context)), path: plan.kind }
}

function formatParts(parts: readonly WritePart[], { shardNames }: Context): string[] {
  return parts.map(({ shard, sql }) => `${shardNames[shard]}: ${sql.text.trim()}`)
}

function sampleId(kind: string, row: number): string {
  return kind === 'uuidv7'
    ? `00000000-0000-7000-8000-${String(row).padStart(12, '0')}`
    : String(row + 1)
}

/** The values that the engine cannot compare or add exactly. Only the shards know the types. */
const leftToDatabase = {
  mysql: {
    compared: `texts of more than ${maxWeighedBytes} bytes, and collations without exact weight strings`,
    added: 'floats',
  },
  postgres: {
    compared: 'texts that are sorted by a language, and types such as enum, interval and jsonb',
    added: 'floats, money and intervals',
  },
}

function stepsOf(plan: ReadPlan, { grammar }: Context): string[] {
  const { compared, added } = leftToDatabase[grammar.name]
  if (plan.kind === 'stream') {
    const mergeMode = plan.keys.length === 0 ? 'shard by shard' : 'merged in order'
    const steps = [`each shard: ${plan.sql.text}`, `fast path: the rows are streamed, ${mergeMode}`]
    return plan.keys.length === 0 ? steps : [...steps, `a database ranks only ${compared}`]
  }
  if (plan.kind === 'gather') {
    const { combination } = plan
    const lastSteps =
      combination.by === 'engine'
        ? [
            'fast path: Settee combines the partial rows',
            `a database does so for sums of ${added}, for ${compared}`,
          ]
        : [
            `fast path: the first of these shards computes the result from the partial rows, because of ${combination.reason}`,
          ]
    return [`each shard: ${plan.partial().text}`, ...lastSteps]
  }
  const { sql, outline, context, tables, structure } = plan
  // Without a catalog, an unqualified column can be attributed to a table only if there is no other
  // table.
  const gatherSteps = tables.map((table) => {
    const isOwnColumn = (name: string): boolean =>
      structure.references.length === 1 ||
      table.references.every(({ conjuncts }) =>
        conjuncts.every(({ columns }) => columns.every((one) => one.name !== name || one.table)),
      )
    const names = table.shards.map((shard) => context.shardNames[shard]).join(', ')
    return `${names}: send the rows${compose(sql, outline, sourceOf(plan, table, isOwnColumn)).text}`
  })
  const host = context.shardNames[plan.host]
  return [
    `general path, because ${plan.reason}`,
    ...gatherSteps,
    `${host}: runs the statement on these rows, up to maxGatherRows and maxGatherBytes`,
  ]
}
