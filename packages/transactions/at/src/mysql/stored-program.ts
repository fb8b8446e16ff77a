/**
 * Finds out what a trigger or a stored routine may do. Tokens are enough for that: every statement
 * that writes begins with a reserved word, and a trigger cannot run dynamic SQL.
 */
import { parseSqlMode, tokenizeMysql, tokenKind, Tokens } from '@settee/sql/internal/mysql'
import { readBookkeeping, readsClock, type Bookkeeping } from './bookkeeping.ts'
import type { NamedCall } from './expressions.ts'

export interface RoutineCall extends NamedCall {
  readonly type: 'FUNCTION' | 'PROCEDURE'
}

/** An assignment to a column of NEW. */
export interface Assignment {
  readonly name: string
  /** For `NEW.a = LOWER(TRIM(NEW.a))` and the like: the functions, the outermost first. */
  readonly normalizers: readonly string[] | undefined
  readonly bookkeeping: Bookkeeping | undefined
}

export interface StoredProgram {
  readonly writesTables: boolean
  /** Its identifiers. Any of them may name a table. */
  readonly names: readonly string[]
  readonly assigns: readonly Assignment[]
  readonly readsClock: boolean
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
    names: tokens.flatMap(({ name }) => name ?? []),
    assigns: findAssignments(tokens),
    readsClock: readsClock(textOf(tokens)),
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
    if (kind === tokenKind.end) return { word: ';', name: undefined }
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
  const conditions = findConditions(tokens)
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
      assignments.push(readAssignment(tokens.slice(i + 2), isOutput ? [unknown] : conditions[i]!))
  }
  return assignments
}

const normalization =
  /^(\S+) :?= ((?:(?:LOWER|UPPER|[LU]CASE|[LR]?TRIM) \( )+)NEW \. \1(?: \))+ +[,;]/i

/** @param tokens begin with the name of the column. */
function readAssignment(tokens: readonly Token[], conditions: readonly string[]): Assignment {
  const texts: string[] = []
  let depth = 0
  for (const { name, word } of tokens) {
    if (word === '(') depth++
    if (word === ')') depth--
    if (depth <= 0 && (word === ',' || word === ';')) break
    texts.push(name ?? word)
  }
  const name = texts[0]!
  const value = textOf(tokens.slice(2, texts.length))
  return {
    name,
    normalizers: normalization.exec(`${texts.join(' ')} ;`)?.[2]!.match(/\w+/g) ?? undefined,
    bookkeeping: readBookkeeping(name.toUpperCase(), value, conditions),
  }
}

/** The form that bookkeeping.ts reads. A string or a fraction becomes `?`. */
function textOf(tokens: readonly Token[]): string {
  const texts = tokens.map(({ name, word }) => (name ?? word).toUpperCase() || '?')
  return texts.join(' ').replaceAll(' . ', '.')
}

/** Stands for the condition of a loop, a handler, or any branch but the first of an IF. */
const unknown = ''

const beforeStatement = /^(?:;|:|BEGIN|THEN|ELSE|DO|LOOP|REPEAT)$/

/** A compound statement, or a CASE expression. */
interface Block {
  readonly condition?: string
  readonly isExpression?: boolean
}

/** For each token, the conditions under which its statement runs. */
function findConditions(tokens: readonly Token[]): readonly (readonly string[])[] {
  const words = tokens.map(({ word }) => word)
  const blockLabels = words.filter((_, i) => words[i + 1] === ':' && words[i + 2] === 'BEGIN')
  let blocks: readonly Block[] = []
  let mayHaveLeft = false
  let isHandler = false
  return words.map((word, i) => {
    // The word after a dot is a name, and the word after END closes a block.
    if (words[i - 1] !== '.' && words[i - 1] !== 'END') {
      if (word === 'LEAVE') mayHaveLeft ||= blockLabels.includes(words[i + 1]!)
      blocks =
        isHandler && word === 'BEGIN'
          ? [...blocks, { condition: unknown }]
          : blocksAfter(tokens, i, blocks)
    }
    if (word === 'HANDLER' || word === ';') isHandler = word === 'HANDLER'
    return mayHaveLeft || isHandler ? [unknown] : blocks.flatMap(({ condition }) => condition ?? [])
  })
}

/** The blocks that are open after the token `i`. */
function blocksAfter(
  tokens: readonly Token[],
  i: number,
  open: readonly Block[],
): readonly Block[] {
  const { word } = tokens[i]!
  const isInExpression = open.at(-1)?.isExpression === true
  const isStart = !isInExpression && beforeStatement.test(tokens[i - 1]?.word ?? ';')
  if (word === 'CASE') return [...open, { condition: unknown, isExpression: !isStart }]
  if (word === 'END' && (isStart || isInExpression || tokens[i + 1]?.word === 'REPEAT'))
    return open.slice(0, -1)
  if (!isStart) return open
  if (word === 'BEGIN') return [...open, {}]
  if (/^(?:WHILE|LOOP|REPEAT|FOR)$/.test(word)) return [...open, { condition: unknown }]
  if (/^ELSE(?:IF)?$/.test(word)) return [...open.slice(0, -1), { condition: unknown }]
  if (word !== 'IF') return open
  const end = tokens.findIndex((one, j) => j > i && one.word === 'THEN')
  return [...open, { condition: textOf(tokens.slice(i + 1, end)) }]
}

function callAt(tokens: readonly Token[], i: number): RoutineCall | undefined {
  const isQualified = tokens[i - 1]?.word === '.'
  const name = tokens[i]!.name ?? (isQualified ? tokens[i]!.word : undefined)
  if (name === undefined || tokens[i + 1]?.word === '.') return undefined
  const schema = isQualified ? tokens[i - 2]?.name : undefined
  if (tokens[i - (isQualified ? 3 : 1)]?.word === 'CALL') return { type: 'PROCEDURE', schema, name }
  return tokens[i + 1]?.word === '(' ? { type: 'FUNCTION', schema, name } : undefined
}
