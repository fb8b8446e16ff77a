/**
 * Finds out what a trigger or a stored routine may do. Tokens are enough for that: every statement
 * that writes begins with a reserved word, and a trigger cannot run dynamic SQL.
 */
import { parseSqlMode, tokenizeMysql, tokenKind, Tokens } from '@settee/sql/internal/mysql'
import type { NamedCall } from './expressions.ts'

export interface RoutineCall extends NamedCall {
  readonly type: 'FUNCTION' | 'PROCEDURE'
}

/** An assignment to a column of NEW. */
export interface Assignment {
  readonly name: string
  /** For `NEW.a = LOWER(TRIM(NEW.a))` and the like: the functions, the outermost first. */
  readonly normalizers: readonly string[] | undefined
  /**
   * True if running it again loses no data: it stores the time, counts, normalises the text, or
   * always derives the value from other columns of the new row.
   */
  readonly isRepeatable: boolean
}

export interface StoredProgram {
  readonly writesTables: boolean
  readonly assigns: readonly Assignment[]
  /** Whether it raises an error with SIGNAL. */
  readonly signals: 'never' | 'sometimes' | 'always'
  /** The user variables that it names, as SQL. */
  readonly variables: readonly string[]
  /** Includes calls of built-in functions. */
  readonly calls: readonly RoutineCall[]
}

interface Token {
  /** A keyword in upper case, a sign, an integer or a user variable. */
  readonly word: string
  /** Undefined if the token cannot be an identifier. */
  readonly name: string | undefined
}

/**
 * @param definition the CREATE statement.
 * @throws if the lexer cannot read the text, or does not support the mode.
 */
export function analyzeProgram(definition: string, sqlMode: string): StoredProgram {
  const tokens = bodyOf(readTokens(definition, sqlMode))
  const words = tokens.map(({ word }) => word)
  const writesTables = words.some((word, i) => {
    // INSERT() and REPLACE() are string functions.
    if (word === 'INSERT' || word === 'REPLACE') return words[i + 1] !== '('
    return word === 'DELETE' || (word === 'UPDATE' && words[i - 1] !== 'FOR')
  })
  const isUnconditional = words.find((word) => word !== 'BEGIN') === 'SIGNAL'
  const maySignal = words.includes('SIGNAL') || words.includes('RESIGNAL')
  return {
    writesTables,
    assigns: findAssignments(tokens),
    signals: isUnconditional ? 'always' : maySignal ? 'sometimes' : 'never',
    variables: words.filter((word) => /^@[^@]/.test(word)),
    calls: tokens.flatMap((_, i) => callAt(tokens, i) ?? []),
  }
}

function readTokens(text: string, sqlMode: string): readonly Token[] {
  const tokens = new Tokens(256)
  tokenizeMysql(text, parseSqlMode(sqlMode), tokens)
  return Array.from({ length: tokens.count }, (_, i) => {
    const source = text.slice(tokens.starts[i], tokens.ends[i])
    const kind = tokens.kinds[i]
    if (kind === tokenKind.userVariable || kind === tokenKind.integer)
      return { word: source, name: undefined }
    if (kind !== tokenKind.quotedIdentifier)
      return { word: tokens.words[i]!, name: kind === tokenKind.word ? source : undefined }
    const quote = source[0]!
    return { word: '', name: source.slice(1, -1).replaceAll(quote + quote, quote) }
  })
}

/** The tokens after FOR EACH ROW, or after the name of a routine. */
function bodyOf(tokens: readonly Token[]): readonly Token[] {
  const each = tokens.findIndex(({ word }) => word === 'EACH')
  return tokens.slice(each === -1 ? tokens.findIndex(({ word }) => word === '(') : each + 2)
}

function findAssignments(tokens: readonly Token[]): readonly Assignment[] {
  const assignments: Assignment[] = []
  const hasLogic = tokens.some(({ word, name }) =>
    /^(?:THEN|DECLARE|WHILE|LEAVE)$/i.test(name ?? word),
  )
  let isOutput = false
  let depth = 0
  for (const [i, { word, name }] of tokens.entries()) {
    if (word === '(') depth++
    if (word === ')') depth--
    // A procedure can assign to its arguments.
    if (word === 'CALL' || word === 'INTO') isOutput = true
    if (word === ';' || (word === 'FROM' && depth === 0)) isOutput = false
    if (name?.toUpperCase() !== 'NEW' || tokens[i + 1]?.word !== '.') continue
    const isTarget = /^(?:SET|,) :?=$/.test(`${tokens[i - 1]?.word} ${tokens[i + 3]?.word}`)
    if (isOutput || (isTarget && depth === 0))
      assignments.push(readAssignment(tokens.slice(i + 2), hasLogic || isOutput))
  }
  return assignments
}

const normalization =
  /^(\S+) :?= ((?:(?:LOWER|UPPER|[LU]CASE|[LR]?TRIM) \( )+)NEW \. \1(?: \))+ +[,;]/i

const counter = /^(\S+) :?= (?:OLD|NEW) \. \1 \+ 1 +;/i
const clock =
  / (?<!\. )(?:NOW|SYSDATE|CUR(?:DATE|TIME)|(?:CURRENT_|UTC_|LOCAL|UNIX_)(?:DATE|TIME|TIMESTAMP)) /i

/**
 * @param tokens begin with the name of the column.
 * @param hasLogic whether the value may depend on more than the assignment shows.
 */
function readAssignment(tokens: readonly Token[], hasLogic: boolean): Assignment {
  const texts: string[] = []
  let depth = 0
  for (const { name, word } of tokens) {
    if (word === '(') depth++
    if (word === ')') depth--
    if (depth <= 0 && (word === ',' || word === ';')) break
    texts.push(name ?? word)
  }
  const [name, text] = [texts[0]!, `${texts.join(' ')} ;`]
  const normalizers = normalization.exec(text)?.[2]!.match(/\w+/g) ?? undefined
  const readsItself = text.toLowerCase().includes(` . ${name.toLowerCase()} `)
  const isTime = clock.test(text) && !(readsItself && / (?:COALESCE|IFNULL) /i.test(text))
  const isDerived = !hasLogic && !readsItself && !/ (?:OLD |SELECT |@)/i.test(text)
  return {
    name,
    normalizers,
    isRepeatable: normalizers !== undefined || counter.test(text) || isTime || isDerived,
  }
}

function callAt(tokens: readonly Token[], i: number): RoutineCall | undefined {
  const isQualified = tokens[i - 1]?.word === '.'
  const name = tokens[i]!.name ?? (isQualified ? tokens[i]!.word : undefined)
  if (name === undefined || tokens[i + 1]?.word === '.') return undefined
  const schema = isQualified ? tokens[i - 2]?.name : undefined
  if (tokens[i - (isQualified ? 3 : 1)]?.word === 'CALL') return { type: 'PROCEDURE', schema, name }
  return tokens[i + 1]?.word === '(' ? { type: 'FUNCTION', schema, name } : undefined
}
