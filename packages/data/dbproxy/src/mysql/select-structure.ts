/** Reads the structure of a SELECT from a MySQL syntax tree. */
import { walkMysql, withoutParentheses, type AstNode } from '@settee/sql/internal/mysql'
import type * as Ast from '@settee/sql/internal/mysql'
import type { Named } from '../core/ranges.ts'
import { pushThrough, type ColumnUse, type Conjunct } from '../core/select-structure.ts'
import type { Reference, SelectStructure } from '../core/select-structure.ts'
import { columnNameOf, nameOf } from './outline-query.ts'

const obstacles: Readonly<Record<string, string>> = {
  match: 'MATCH',
  default: 'DEFAULT()',
  outfile: 'INTO',
  dumpfile: 'INTO',
  variables: 'INTO',
}

export function structureOf(statement: Ast.SelectStatement, text: string): SelectStructure {
  const constructs: Named[] = statement.hints
    .filter(({ start, end }) => /SET_VAR/i.test(text.slice(start, end)))
    .map(({ start }) => ({ name: 'SET_VAR', start }))
  const blocks: (Ast.SelectBlock | Ast.TableBlock)[] = []
  const columnNames = new Set<string>()
  const withNames = new Set<string>()
  const starredTables = new Set<string | undefined>()
  let obstacle: Named | undefined
  walkMysql(statement.query, (one) => {
    const node = one as Ast.Expression | Ast.QueryBody | Ast.Query | Ast.JoinedTable | Ast.Star
    const { kind, start } = node
    if (kind === undefined) return
    constructs.push({ name: constructOf(node), start })
    if (kind in obstacles) obstacle ??= { name: obstacles[kind]!, start }
    if (kind === 'select' || kind === 'table') blocks.push(node)
    else if (kind === 'column') columnNames.add(node.column.name.toLowerCase())
    else if (kind === 'star') starredTables.add(node.table?.name.toLowerCase())
    else if (kind === 'join')
      for (const { name } of node.using ?? []) columnNames.add(name.toLowerCase())
    else if (kind === 'query')
      for (const { name } of node.with?.tables ?? []) withNames.add(name.name.toLowerCase())
  })
  let references: readonly Reference[] | undefined
  const firstSelect = firstSelectOf(statement.query.body)
  const unnamed = (firstSelect?.items ?? []).flatMap((item) => {
    const name = item.alias === undefined ? columnNameOf(item, text) : undefined
    if (name === undefined) return []
    return { start: item.start, end: item.end, name: `\`${name.replaceAll('`', '``')}\`` }
  })
  return {
    unnamed,
    constructs,
    get references() {
      return (references ??= blocks.flatMap((block) => referencesOf(block, starredTables, text)))
    },
    columnNames,
    obstacle,
    qualifiers: [],
    withNames,
    withStart: statement.query.with?.tables[0]!.start,
    selectStart: firstSelect?.start,
  }
}

/**
 * Division is reported separately, because the server calculates with more digits of a quotient
 * than it returns, which affects a merge.
 */
function constructOf(node: AstNode): string {
  const { kind, operator, schema } = node as { kind: string; operator?: string; schema?: unknown }
  if (kind === 'call' && schema !== undefined) return 'a stored function'
  return kind === 'binary' && operator === '/' ? 'division' : kind
}

function firstSelectOf(body: Ast.QueryBody): Ast.SelectBlock | undefined {
  if (body.kind === 'setOperation') return firstSelectOf(body.left)
  if (body.kind === 'parenthesized') return firstSelectOf(body.query.body)
  return body.kind === 'select' ? body : undefined
}

/** @param starredTables the names before `.*`, in lower case. */
function referencesOf(
  block: Ast.SelectBlock | Ast.TableBlock,
  starredTables: ReadonlySet<string | undefined>,
  text: string,
): Reference[] {
  const collect = (
    node: Ast.TableReference,
    conjuncts: readonly Conjunct[],
    usesAllColumns: boolean,
  ): Reference[] => {
    if (node.kind === 'parenthesizedTables') {
      return node.references.items.flatMap((item) => collect(item, conjuncts, usesAllColumns))
    }
    if (node.kind === 'join') {
      const kind = node.join === 'left' || node.join === 'right' ? node.join : 'inner'
      const mergesColumns = node.isNatural || node.using !== undefined
      const sides = pushThrough({ kind, on: conjunctsOf(node.on), mergesColumns }, conjuncts)
      const needsAllColumns = usesAllColumns || node.isNatural
      return [
        ...collect(node.left, sides.left, needsAllColumns),
        ...collect(node.right, sides.right, needsAllColumns),
      ]
    }
    if (node.kind !== 'namedTable') return []
    const { start } = node.name
    const { end } = node.systemTime ?? node.partitions ?? node.name
    const alias = (node.alias ?? node.name.name).name
    return [
      {
        start,
        end,
        table: nameOf(node.name),
        source: text.slice(start, end),
        alias,
        hasAlias: node.alias !== undefined,
        usesAllColumns: usesAllColumns || starredTables.has(alias.toLowerCase()),
        conjuncts,
        indexHints: node.indexHints,
        plainOutputs: plainOutputsOf(block).filter(({ table = alias }) => table === alias),
      },
    ]
  }
  if (block.kind === 'table') return collect(block.table, [], true)
  const hasStar = block.items.some(
    ({ expression }) => expression.kind === 'star' && expression.table === undefined,
  )
  const where = conjunctsOf(block.where?.condition)
  return (block.from?.items ?? []).flatMap((item) => collect(item, where, hasStar))
}

function plainOutputsOf(block: Ast.SelectBlock | Ast.TableBlock): ColumnUse[] {
  return (block.kind === 'table' ? [] : block.items).flatMap(
    ({ expression, alias, start, end }) => {
      const node = expression.kind === 'star' ? expression : withoutParentheses(expression)
      if (node.kind !== 'column' || alias !== undefined) return []
      return { start, end, table: node.table?.name, name: node.column.name }
    },
  )
}

function conjunctsOf(condition: Ast.Expression | undefined): Conjunct[] {
  if (condition === undefined) return []
  const unwrapped = withoutParentheses(condition)
  if (unwrapped.kind === 'logical' && unwrapped.operator === 'and')
    return unwrapped.operands.flatMap(conjunctsOf)
  const constructs: string[] = []
  const columns: ColumnUse[] = []
  walkMysql(unwrapped, (node) => {
    if (node.kind !== undefined) constructs.push(constructOf(node))
    if (node.kind !== 'column') return
    const { start, end, table, column } = node as Ast.ColumnReference
    columns.push({ start, end, table: table?.name, name: column.name })
  })
  if (constructs.includes('query')) return []
  return [{ start: unwrapped.start, end: unwrapped.end, columns, constructs }]
}
