/** Finds the clauses of the outermost SELECT in its tokens. */
import type { Clauses, Expression, FunctionCall, Item, OrderItem } from '../core/outline.ts'
import { refuse } from '../errors.ts'
import { callNameOf, walkOwn, windowOf, type QueryReader } from './outline-query.ts'
import { field, list, stringAt, stringsAt, type Fields, type Text } from './tree.ts'

const clauseKeywords = /^(?:FROM|WHERE|GROUP|HAVING|WINDOW|ORDER|LIMIT|OFFSET|FETCH|FOR)$/
const namesOfNodes: Readonly<Record<string, string>> = {
  CoalesceExpr: 'coalesce',
  A_ArrayExpr: 'array',
  RowExpr: 'row',
}

export function clausesOf(node: Fields, reader: QueryReader): Clauses {
  const { text } = reader
  const { tokens } = text
  const select = tokens.findIndex((token, at) => token.depth === 0 && text.wordAt(at) === 'SELECT')
  if (select < 0)
    throw refuse(0, 'this form of SELECT works within one shard only', 'write a plain SELECT')
  const clauseStarts = findClauseStarts(text, select)
  const endOf = (firstToken: number): number =>
    clauseStarts.find((at) => at > firstToken) ?? tokens.length
  const find = (pattern: RegExp): number | undefined =>
    clauseStarts.find((at) => pattern.test(text.wordAt(at)))
  const partsOf = (firstToken: number | undefined): [number, number][] =>
    firstToken === undefined ? [] : text.split(firstToken + 2, endOf(firstToken))
  const offsetBefore = (pattern: RegExp): number =>
    tokens[(find(pattern) ?? tokens.length) - 1]!.end
  const targets = list(node, 'targetList').map((one) => field(one, 'ResTarget')!)
  const items = targets[0] === undefined ? [] : text.split(text.indexOf(targets[0]), endOf(select))
  const [having, lock] = [find(/^HAVING$/), find(/^FOR$/)]
  const afterLock = clauseStarts.find((at) => at > (lock ?? 0) && text.wordAt(at) !== 'FOR')
  const isDistinctOn = Object.keys(list(node, 'distinctClause')[0] ?? {}).length > 0
  return {
    selectStart: tokens[select]!.start,
    items: items.map((part, index) => itemOf(targets[index]!, part, reader)),
    itemsEnd: offsetBefore(clauseKeywords),
    whereEnd: offsetBefore(/^(?!FROM|WHERE)/),
    groupBy: partsOf(find(/^GROUP$/)).map((part, index) => ({
      ...text.range(...part),
      ...reader.term(list(node, 'groupClause')[index]),
    })),
    having: having === undefined ? undefined : text.range(having + 1, endOf(having)),
    orderBy: partsOf(find(/^ORDER$/)).map((part, index) =>
      orderOf(field(list(node, 'sortClause')[index], 'SortBy')!, part, reader),
    ),
    orderEnd: offsetBefore(/^(?:LIMIT|OFFSET|FETCH|FOR)$/),
    count: 'limitCount' in node ? reader.term(field(node, 'limitCount')) : undefined,
    offset: 'limitOffset' in node ? reader.term(field(node, 'limitOffset')) : undefined,
    lock: lock === undefined ? undefined : text.range(lock, afterLock ?? tokens.length),
    ...collectReferences(node, reader),
    singleShardFeature: isDistinctOn
      ? 'DISTINCT ON'
      : 'windowClause' in node
        ? 'WINDOW'
        : undefined,
  }
}

/** The first token of each clause after the select list. */
function findClauseStarts(text: Text, select: number): number[] {
  return text.tokens.flatMap((token, at) => {
    if (
      at <= select ||
      token.depth > 0 ||
      !token.isKeyword ||
      !clauseKeywords.test(text.wordAt(at))
    )
      return []
    const pair = `${text.wordAt(at - 1)} ${text.wordAt(at)}`
    return /^(?:DISTINCT FROM|ROWS FROM|WITHIN GROUP|COLLATION FOR)$/.test(pair) ? [] : at
  })
}

function itemOf(target: Fields, [firstToken, last]: [number, number], reader: QueryReader): Item {
  const alias = stringAt(target, 'name')
  let end = alias === undefined ? last : last - 1
  if (alias !== undefined && reader.text.wordAt(end - 1) === 'AS') end--
  const value = field(target, 'val')
  const isStar = reader.text.wordAt(end - 1) === '*'
  const name = isStar ? undefined : (alias ?? columnNameOf(value)?.name ?? '?column?')
  return { ...reader.text.range(firstToken, end), ...reader.term(value), name }
}

/**
 * The name that the server gives a column without an alias. A weak name is a fallback, which the
 * type name of an enclosing cast overrides.
 */
function columnNameOf(wrapped: Fields | undefined): { name: string; isWeak?: true } | undefined {
  const [kind, node] = (Object.entries(wrapped ?? {})[0] ?? []) as [string?, Fields?]
  if (kind === undefined || node === undefined) return undefined
  if (kind === 'TypeCast' || kind === 'CaseExpr') {
    const inner = columnNameOf(field(node, kind === 'TypeCast' ? 'arg' : 'defresult'))
    const name = stringsAt(node, 'typeName', 'names').at(-1) ?? 'case'
    return inner === undefined || inner.isWeak ? { name, isWeak: true } : inner
  }
  const name = ownNameOf(kind, node)
  if (name !== undefined) return { name }
  if (kind === 'CollateClause' || kind === 'A_Indirection') return columnNameOf(field(node, 'arg'))
  if (node['subLinkType'] !== 'EXPR_SUBLINK') return undefined
  const target = field(list(node, 'subselect', 'SelectStmt', 'targetList')[0], 'ResTarget')
  return {
    name: stringAt(target, 'name') ?? columnNameOf(field(target, 'val'))?.name ?? '?column?',
  }
}

function ownNameOf(kind: string, node: Fields): string | undefined {
  const last = ['funcname', 'fields', 'indirection']
    .flatMap((path) => stringsAt(node, path))
    .findLast(Boolean)
  const form = ['op', 'kind', 'subLinkType'].map((path) => stringAt(node, path)).join('')
  const keyword = /^(?:IS_|AEXPR_)?(GREATEST|LEAST|NULLIF|EXISTS|ARRAY)(?:_SUBLINK)?$/.exec(
    form,
  )?.[1]
  return last ?? callNameOf(kind, node) ?? namesOfNodes[kind] ?? keyword?.toLowerCase()
}

function orderOf(
  sort: Fields,
  [firstToken, last]: [number, number],
  reader: QueryReader,
): OrderItem {
  const { sortby_dir: direction, sortby_nulls: nulls } = sort
  if (direction === 'SORTBY_USING') {
    throw refuse(
      reader.text.tokens[firstToken]!.start,
      'ORDER BY … USING cannot be merged across shards',
      'write ASC or DESC',
    )
  }
  const end =
    last - (nulls === 'SORTBY_NULLS_DEFAULT' ? 0 : 2) - (direction === 'SORTBY_DEFAULT' ? 0 : 1)
  const isDescending = direction === 'SORTBY_DESC'
  const isNullFirst =
    nulls === 'SORTBY_NULLS_DEFAULT' ? isDescending : nulls === 'SORTBY_NULLS_FIRST'
  return {
    ...reader.text.range(firstToken, end),
    ...reader.term(field(sort, 'node')),
    isDescending,
    isNullFirst,
  }
}

function collectReferences(
  select: Fields,
  reader: QueryReader,
): Pick<Clauses, 'calls' | 'columns' | 'subqueries'> {
  const { text } = reader
  const calls: FunctionCall[] = []
  const columns: Expression[] = []
  const subqueries: number[] = []
  walkOwn([select['targetList'], select['havingClause'], select['sortClause']], (kind, node) => {
    if (kind === 'SubLink') subqueries.push(text.startOf(node))
    else if (kind === 'ColumnRef') {
      const firstToken = text.indexOf(node)
      const range = text.range(firstToken, firstToken + 2 * list(node, 'fields').length - 1)
      columns.push({ ...range, ...reader.term({ ColumnRef: node }) })
    } else if (kind !== 'SQLValueFunction') calls.push(...callOf(kind, node, reader))
  })
  return { calls, columns, subqueries }
}

function callOf(kind: string, node: Fields, reader: QueryReader): FunctionCall[] {
  const { text } = reader
  const name = callNameOf(kind, node)
  if (name === undefined) return []
  const firstToken = text.indexOf(kind === 'FuncCall' ? node : field(node, 'constructor')!)
  const open = firstToken + 2 * Math.max(1, list(node, 'funcname').length) - 1
  // AT TIME ZONE, EXTRACT and similar constructs are calls with special syntax, and are never
  // aggregates.
  if (text.wordAt(open) !== '(' || node['funcformat'] === 'COERCE_SQL_SYNTAX') return []
  const close = text.closing(open)
  let end = close + 1
  if ('agg_within_group' in node) end = text.closing(end + 2) + 1
  if (text.wordAt(end) === 'FILTER' && text.wordAt(end + 1) === '(') end = text.closing(end + 1) + 1
  const isDistinct = 'agg_distinct' in node
  const args = list(node, 'args')
  const hasSingleArgument = args.length === 1 && end === close + 1 && !('agg_order' in node)
  const argument = hasSingleArgument
    ? { ...text.range(open + (isDistinct ? 2 : 1), close), ...reader.term(args[0]) }
    : undefined
  const nameEnd = text.tokens[open]!.start
  const operandStart = open + (isDistinct || text.wordAt(open + 1) === 'ALL' ? 2 : 1)
  const operandEnd = 'agg_order' in node ? findOrderBy(text, operandStart, close) : close
  return [
    {
      ...text.range(firstToken, end),
      name,
      isWindow: windowOf(node) !== undefined,
      nameEnd,
      isDistinct,
      argument,
      operand: args.length === 1 ? text.range(operandStart, operandEnd) : undefined,
    },
  ]
}

/** Returns the token ORDER among the arguments of a call, or `close`. */
function findOrderBy(text: Text, firstToken: number, close: number): number {
  let at = firstToken
  while (at < close && `${text.wordAt(at)} ${text.wordAt(at + 1)}` !== 'ORDER BY')
    at = (text.wordAt(at) === '(' ? text.closing(at) : at) + 1
  return at
}
