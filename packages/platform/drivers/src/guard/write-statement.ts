/** Tells writes from reads by the text of a statement, for connections that no mode analyses. */

export type SqlDialect = 'postgres' | 'mysql' | 'sqlite'

const blockComment = String.raw`/\*[^]*?(?:\*/|$)`
const quoted = (quote: string): string => `${quote}[^${quote}]*${quote}`
const escaped = (quote: string): string =>
  String.raw`${quote}[^${quote}\\]*(?:\\[^][^${quote}\\]*)*${quote}`

/** Comments, strings and quoted names. MySQL runs the content of a comment that begins with `!`. */
const opaqueParts: Readonly<Record<SqlDialect, RegExp>> = {
  postgres: anyOf(
    '--.*',
    blockComment,
    String.raw`\bE${escaped("'")}`,
    quoted("'"),
    quoted('"'),
    String.raw`(?<![\w$])\$([a-z_]\w*|)\$[^]*?\$\1\$`,
  ),
  mysql: anyOf(
    String.raw`(?:--(?=\s)|#).*`,
    String.raw`/\*M?!\d*`,
    blockComment,
    escaped("'"),
    escaped('"'),
    quoted('`'),
  ),
  sqlite: anyOf('--.*', blockComment, quoted("'"), quoted('"'), quoted('`'), String.raw`\[.*?\]`),
}

function anyOf(...patterns: readonly string[]): RegExp {
  return new RegExp(patterns.join('|'), 'gi')
}

/** First words of statements that read, or that change only the session or its transaction. */
const harmlessWords = new Set(
  `values table show describe desc help pragma set reset use discard begin start commit end rollback
  abort savepoint release xa lock unlock declare fetch move close deallocate listen unlisten notify
  kill`.split(/\s+/),
)
const plainSelect = /^\s*select\b/i
const plainStatement = /^\s*(?:select|insert|update|delete)\b[^;]*$/i
const mayHideWrite = /;|\binto\b/i
const firstWord = /^[\s(]*([a-z]+)/i
const changeAfterParenthesis = /[()]\s*(?:insert|update|delete|merge|replace)\b(?!\s*\()/i
const change = /(?<!\bfor\s+(?:no\s+key\s+)?)\b(?:insert|update|delete|merge|create)\b(?!\s*\()/i

/**
 * Whether the text may change stored data. A statement of an unknown kind, such as CALL, counts as a
 * write. A function that a SELECT calls is not examined.
 */
export function isWrite(text: string, dialect: SqlDialect): boolean {
  if (plainSelect.test(text) && !mayHideWrite.test(text)) return false
  const statements = text.replace(opaqueParts[dialect], ' ').split(';')
  return statements.some((statement) => isWritingStatement(statement, dialect))
}

const standardControl = String.raw`begin(?!\s+not\s+atomic)|start\s+transaction|commit|rollback(?!\s+(?:\w+\s+)?to\b)`
/** In a CREATE, END closes the body of a trigger or function. */
const end = String.raw`end(?<!\bcreate\b[^]*)`
const implicitCommit = String.raw`(?:create|drop)(?!\s+(?:or\s+replace\s+)?temporary|\s+prepare)|alter|rename|truncate|lock`
const statementOf = (...starts: string[]): RegExp =>
  new RegExp(String.raw`(?:^|;)\s*(?:${starts.join('|')})\b`, 'i')
const transactionControl: Readonly<Record<SqlDialect, RegExp>> = {
  postgres: statementOf(standardControl, end, 'abort', String.raw`prepare\s+transaction`),
  mysql: statementOf(standardControl, implicitCommit, String.raw`set\b[^;]*\bautocommit(?=\s*:?=)`),
  sqlite: statementOf(standardControl, end),
}

/** Whether the text begins or ends a transaction. Savepoints do neither. */
export function endsTransaction(text: string | undefined, dialect: SqlDialect): boolean {
  if (text === undefined || plainStatement.test(text)) return false
  return transactionControl[dialect].test(text.replace(opaqueParts[dialect], ' '))
}

function isWritingStatement(code: string, dialect: SqlDialect): boolean {
  const word = firstWord.exec(code)?.[1]?.toLowerCase()
  switch (word) {
    case undefined:
      return false
    case 'with':
    case 'select':
      if (dialect === 'postgres' && /(?<!\.|\bas\s+)\binto\b/i.test(code)) return true
      return word === 'with' && changeAfterParenthesis.test(code)
    case 'explain':
      return /\banaly[sz]e\b/i.test(code) && change.test(code)
    case 'prepare':
      return change.test(code)
    case 'copy':
      return change.test(code) || /^[^(]*(?:\([^()]*\))?\s*\bfrom\b/i.test(code)
    case 'set':
      // MariaDB's SET STATEMENT … FOR runs another statement.
      return /^\s*set\s+statement\b/i.test(code) && !/\bfor\s+select\b/i.test(code)
    default:
      return !harmlessWords.has(word)
  }
}
