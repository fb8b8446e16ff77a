/**
 * Reads the code of a trigger or rule as far as needed to find its SQL statements and the columns
 * that it assigns. The control flow is ignored, so every statement counts as if it ran.
 */

export interface Token {
  /** In lower case, without quotes. Empty for a string literal. */
  readonly text: string
  /** `word` is an unquoted name or a keyword, unless it follows a dot. */
  readonly kind: 'word' | 'name' | 'other'
  readonly start: number
  readonly end: number
  /** The number of open parentheses before it. */
  readonly depth: number
}

export interface Code {
  readonly source: string
  readonly tokens: readonly Token[]
  /** The tokens of each SQL statement, without its INTO clause. */
  readonly statements: readonly (readonly Token[])[]
  /** The columns of NEW or OLD that the code may assign. `*` is the whole row. */
  readonly assigned: readonly string[]
  /** The first keyword whose effects cannot be determined, such as EXECUTE. */
  readonly obstacle: string | undefined
}

const rest = String.raw`|(?<word>[\p{L}\p{N}_][\p{L}\p{N}_$]*)|:=|\S`
const tokenPatterns = {
  postgres: new RegExp(
    String.raw`(?<comment>--[^\n]*|/\*.*?\*/)|(?<text>e'(?:[^'\\]|\\.|'')*'|(?:'[^']*')+|(?<tag>\$(?:[a-z_]\w*)?\$).*?\k<tag>)|(?<name>(?:"[^"]*")+)${rest}`,
    'gisu',
  ),
  // The server runs the content of a comment that begins with an exclamation mark.
  mysql: new RegExp(
    String.raw`(?<comment>(?:--\s|#)[^\n]*|/\*m?!\d*|/\*.*?\*/|\*/)|(?<text>'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")|(?<name>(?:\x60[^\x60]*\x60)+)${rest}`,
    'gisu',
  ),
}
const statementStart = /^(?:select|perform|with|insert|replace|update|delete)$/
const obstacles = /^(?:execute|prepare|merge|truncate|copy|lock|create|alter|drop|refresh|table)$/
const beforeAssignment = /^(?:;|,|begin|then|else|loop|do|repeat|set|diagnostics|>)$/
/** After any other word, NEW or OLD is an alias of a table or of a variable. */
const beforeWholeRow = /^(?:return|select|if|elsif|when|then|else|and|or|not|from|[(,=<>|])$/

export function tokensOf(source: string, dialect: keyof typeof tokenPatterns): Token[] {
  const tokens: Token[] = []
  let depth = 0
  for (const { 0: part, index: start, groups } of source.matchAll(tokenPatterns[dialect])) {
    const { comment, text: literal, name, word } = groups!
    if (comment !== undefined) continue
    const text = literal === undefined ? (name?.slice(1, -1) ?? part).toLowerCase() : ''
    const isName = name !== undefined || (word !== undefined && tokens.at(-1)?.text === '.')
    const kind = isName ? 'name' : word === undefined ? 'other' : 'word'
    if (part === ')') depth--
    tokens.push({ text, kind, start, end: start + part.length, depth })
    if (part === '(') depth++
  }
  return tokens
}

export function readCode(source: string, dialect: keyof typeof tokenPatterns): Code {
  const tokens = tokensOf(source, dialect)
  const statements: Token[][] = []
  let obstacle: string | undefined
  for (let at = 0; at < tokens.length; at++) {
    if (!startsStatement(tokens, at)) {
      if (isObstacle(tokens, at)) obstacle ??= tokens[at]!.text.toUpperCase()
      continue
    }
    const { depth } = tokens[at]!
    const statement: Token[] = []
    for (; at < tokens.length && !endsStatement(tokens[at]!, depth); at++) {
      const end = endOfInto(tokens, at)
      if (end === at) statement.push(tokens[at]!)
      else at = end - 1
    }
    statements.push(statement)
  }
  return { source, tokens, statements, assigned: findAssigned(tokens), obstacle }
}

/** MySQL: the code of a CREATE TRIGGER statement. */
export function triggerBodyOf(statement: string): string {
  const tokens = tokensOf(statement, 'mysql')
  const at = tokens.findIndex(({ kind, text }) => kind === 'word' && text === 'each') + 2
  const isOrdered = /^(?:follows|precedes)$/.test(tokens[at]?.text ?? '')
  return statement.slice(tokens[isOrdered ? at + 2 : at]?.start ?? statement.length)
}

export function isRow(token: Token | undefined): boolean {
  return token?.text === 'new' || token?.text === 'old'
}

/** The names of the routines that the tokens call. */
export function callsOf(tokens: readonly Token[]): string[] {
  return tokens.flatMap(({ text, kind }, at) => {
    const isCall = tokens[at + 1]?.text === '(' || tokens[at - 1]?.text === 'call'
    return kind !== 'other' && isCall ? text : []
  })
}

function startsStatement(tokens: readonly Token[], at: number): boolean {
  const [{ text, kind }, next = ''] = [tokens[at]!, tokens[at + 1]?.text]
  if (kind !== 'word' || !statementStart.test(text)) return false
  // INSERT() and REPLACE() are functions, and WITH also occurs in the names of types.
  return text === 'with' ? next !== 'time' : !(next === '(' && /^(?:insert|replace)$/.test(text))
}

function endsStatement({ text, kind, depth }: Token, startDepth: number): boolean {
  return kind === 'word'
    ? text === 'loop'
    : kind === 'other' && (text === ';' || depth < startDepth)
}

function isObstacle(tokens: readonly Token[], at: number): boolean {
  const { text, kind, depth } = tokens[at]!
  if (kind !== 'word') return kind === 'other' && text === "'"
  // PL/pgSQL accepts a FROM after any expression.
  if (text === 'from')
    return depth === 0 && !/^(?:distinct|fetch|next)$/.test(tokens[at - 1]?.text ?? '')
  return obstacles.test(text) && !/^[(=]$/.test(tokens[at + 1]?.text ?? '')
}

/** The index after `INTO a, b` if such a list of variables begins at `at`, and otherwise `at`. */
function endOfInto(tokens: readonly Token[], at: number): number {
  const isInto = tokens[at]!.kind === 'word' && tokens[at]!.text === 'into'
  const previous = tokens[at - 1]?.text ?? ''
  if (!isInto || /^(?:insert|replace|merge|ignore|delayed|\w+_priority)$/.test(previous)) return at
  let end = tokens[at + 1]?.text === 'strict' ? at + 1 : at
  do end += tokens[end + 1]?.text === '@' ? 3 : 2
  while (/^[.,]$/.test(tokens[end]?.text ?? ''))
  return end
}

function findAssigned(tokens: readonly Token[]): string[] {
  const assigned: string[] = []
  // Up to this index, tokens are the targets of INTO, or arguments that a procedure may assign.
  let targetsEnd = 0
  for (const [at, token] of tokens.entries()) {
    const isWord = token.kind === 'word'
    targetsEnd = Math.max(targetsEnd, endOfInto(tokens, at))
    if (isWord && token.text === 'call') targetsEnd = endOf(tokens, at)
    if (isWord && token.text === 'return' && !returnsOwnRow(tokens, at)) assigned.push('*')
    if (isRow(token)) assigned.push(...assignedAt(tokens, at, at < targetsEnd))
  }
  return assigned
}

function assignedAt(tokens: readonly Token[], at: number, isTarget: boolean): string[] {
  const textAt = (offset: number): string => tokens[at + offset]?.text ?? ';'
  const [previous, isColumn] = [textAt(-1), textAt(1) === '.']
  const operator = textAt(isColumn ? 3 : 1)
  const isAssigned =
    isTarget ||
    operator === ':=' ||
    /^for(?:each)?$/.test(previous) ||
    (operator === '=' && beforeAssignment.test(previous))
  if (isColumn) return isAssigned ? [textAt(2)] : []
  return isAssigned || !beforeWholeRow.test(previous) ? ['*'] : []
}

function returnsOwnRow(tokens: readonly Token[], at: number): boolean {
  const value = tokens.slice(at + 1, endOf(tokens, at))
  const parts = value.map(({ text }) => text).join(' ')
  const results = /^case .* then (\w+) else (\w+) end$/.exec(parts)?.slice(1).join(' ') ?? parts
  return /^(?:(?:new|old|null|coalesce|[(,)]) ?)*$/.test(results)
}

function endOf(tokens: readonly Token[], at: number): number {
  let end = at
  while (end < tokens.length && tokens[end]!.text !== ';') end++
  return end
}
