/** Keeps Settee's tables out of queries on `information_schema`, where tools look for tables. */
import { walkMysql } from '@settee/sql/internal/mysql'
import type * as Ast from '@settee/sql/internal/mysql'
import { ownNamePattern } from '../core/own-names.ts'

const listsTables =
  /^(?:tables|columns|statistics|key_column_usage|table_constraints|referential_constraints|partitions)$/i

/** Adds a condition to each query block that reads such a list. Undefined if there is none. */
export function hideOwnTables(statement: Ast.MysqlStatement, text: string): string | undefined {
  const insertions: [offset: number, text: string][] = []
  walkMysql(statement, (node) => {
    const { from, where } = node as { from?: Ast.TableReferences; where?: Ast.Where }
    const condition = from === undefined ? '' : conditionsFor(from).join(' AND ')
    if (condition === '') return
    if (where === undefined) insertions.push([from!.end, ` WHERE ${condition} `])
    else insertions.push([where.start + 'WHERE'.length, ` ${condition} AND (`], [where.end, ') '])
  })
  if (insertions.length === 0) return undefined
  return insertions
    .toSorted(([one], [other]) => other - one)
    .reduce((result, [at, added]) => result.slice(0, at) + added + result.slice(at), text)
}

function conditionsFor(from: Ast.TableReferences): string[] {
  const conditions: string[] = []
  walkMysql(from, (node) => {
    if (node.kind !== 'namedTable') return !('from' in node)
    const { name: table, alias } = node as Ast.NamedTable
    if (table.schema?.name.toLowerCase() !== 'information_schema') return false
    if (!listsTables.test(table.name.name)) return false
    const name = `\`${(alias ?? table.name).name.replaceAll('`', '``')}\``
    conditions.push(`(${name}.TABLE_NAME REGEXP '^${ownNamePattern}$') IS NOT TRUE`)
    return false
  })
  return conditions
}
