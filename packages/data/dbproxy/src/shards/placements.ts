/** Records in the state table by which rule the rows of each table are placed. */
import { createHash } from 'node:crypto'
import { readKey, type Key } from '../core/keys.ts'
import type { CompiledRules, Table } from '../core/layout.ts'
import { placementOf } from '../core/plan-key-change.ts'
import type { RunSql } from '../engine/components.ts'
import type { DialectName } from '../engine/ports.ts'
import { hexLiteral } from './state-table.ts'

/** @format */
export interface Placement {
  /** The name of the table in its original case. */
  readonly table: string
  /** A hash of the rule. */
  readonly rule: string
  readonly shards: readonly string[]
  /** The hashes of the rules that this one has replaced. */
  readonly former: readonly string[]
  /** The id of the last move. While it is open, only rules that declare it are valid. */
  readonly move?: string
  readonly isMoving?: boolean
}

const maxFormerCount = 100
const batchKeys = 10_000

export function placementRowOf(rules: CompiledRules, name: string): string {
  return `table ${rules.name} ${name.toLowerCase()}`
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

export function ruleHashOf(table: Table | undefined): string {
  return hashOf(placementOf(table))
}

/** @param table undefined for a table without a rule. */
export function describePlacement(
  rules: CompiledRules,
  name: string,
  table: Table | undefined,
  replacedRules: readonly string[],
): Placement {
  const rule = ruleHashOf(table)
  const shards = (table?.shards ?? [0]).map((index) => rules.shards[index]!)
  const former = [...new Set(replacedRules)].filter((one) => one !== rule).slice(-maxFormerCount)
  return { table: name, rule, shards, former }
}

/**
 * Whether the rule assigns all rows of one shard to that shard.
 * @param from the quoted names of the table and of its key.
 */
export async function areRowsInPlace(
  dialect: DialectName,
  run: RunSql,
  { table, shard }: { readonly table: Table; readonly shard: number },
  from: { readonly table: string; readonly key: string },
): Promise<boolean> {
  const { key } = from
  if (table.type !== 'text' && table.type !== 'uuid') {
    const [bounds] = await run(`SELECT MIN(${key}), MAX(${key}) FROM ${from.table}`)
    const [low, high] = bounds!.map((cell) =>
      readKey(cell, { type: table.type, dropsOffset: true }),
    )
    const isBound = (value: Key | undefined): value is number | bigint =>
      typeof value === 'number' || typeof value === 'bigint'
    const fitsOneRange =
      isBound(low) &&
      isBound(high) &&
      table.shardOfNormalizedKey(high) === shard &&
      table.between(low, high).every((one) => one === shard)
    if (fitsOneRange) return true
  }
  for (let after = `${key} IS NOT NULL`; ;) {
    const rows = await run(
      `SELECT DISTINCT ${key} FROM ${from.table} WHERE ${after} ORDER BY ${key} LIMIT ${batchKeys}`,
    )
    if (rows.some(([value]) => table.shardOf(value!) !== shard)) return false
    if (rows.length < batchKeys) return true
    const last = rows.at(-1)![0]!
    const literal =
      dialect === 'mysql' ? hexLiteral(dialect, last) : `E'${last.replaceAll(/['\\]/g, '$&$&')}'`
    after = `${key} > ${table.type === 'integer' ? last : literal}`
  }
}
