/** Finds the views, routines and operators that use sharded tables. */
import { codeOf } from './constraints.ts'
import type { CompiledRules } from './layout.ts'
import { isOnFirstShardOnly, wordsIn } from './plan-schema.ts'

type Rows = readonly (readonly (string | null)[])[]

/** PostgreSQL's functions in C that run a query, or read a table, that an argument names. */
const sqlRunners = [
  ...['query', 'table', 'schema', 'database'].map((source) => `${source}_to_xml`),
  'ts_stat',
  'crosstab',
  'connectby',
]

export function isOperator(name: string): boolean {
  return /^[-+*/<>=~!@#%^&|`?]+$/.test(name)
}

/**
 * It only compares words, so it may also
 * report objects that do not use such a table.
 */
export function findShardedAccess(rows: Rows, { to, from }: CompiledRules): Map<string, string> {
  const distributedTables = [...to, ...(from ?? [])].filter(
    ([, table]) => !isOnFirstShardOnly(table),
  )
  const shardedAccess = new Map<string, string>(
    distributedTables.length === 0 ? [] : sqlRunners.map((name) => [name, 'dynamic SQL']),
  )
  const sources = rows.map(([kind, name, source]) => ({
    name: name!.toLowerCase(),
    // The source is empty if the database user lacks the privilege to see it.
    isUnseen: kind !== 'database' && kind !== 'aggregate' && (source ?? '') === '',
    isDynamic: /\bexecute\b(?!\s+(?:function|procedure|on)\b)/i.test(codeOf(source ?? '')),
    code: codeOf(source ?? ''),
    words: new Set([...wordsIn(source ?? '')].map((word) => word.name)),
  }))
  for (let count = -1; count < shardedAccess.size;) {
    count = shardedAccess.size
    for (const { name, code, words, isUnseen: isSourceHidden, isDynamic } of sources) {
      if (shardedAccess.has(name) || to.has(name) || distributedTables.length === 0) continue
      const writes = ['insert', 'update', 'delete', 'replace', 'merge', 'truncate'].some((word) =>
        words.has(word),
      )
      const table = distributedTables.find(
        ([one, { kind }]) => words.has(one) && (writes || kind !== 'everywhere'),
      )
      const result =
        (table && `"${table[0]}"`) ??
        (words.has('set_config') ? 'set_config' : undefined) ??
        (isDynamic ? 'dynamic SQL' : undefined) ??
        [...shardedAccess].find(
          ([other]) => words.has(other) || (isOperator(other) && code.includes(other)),
        )?.[1]
      if (result !== undefined || isSourceHidden)
        shardedAccess.set(name, result ?? 'tables that this database user cannot see')
    }
  }
  return shardedAccess
}
