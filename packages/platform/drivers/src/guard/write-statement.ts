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
