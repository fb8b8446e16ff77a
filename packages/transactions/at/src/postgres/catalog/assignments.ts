/**
 * Classifies the assignments to a row's fields in the source of a trigger. A rollback fires the
 * trigger again, and the class says whether a field may keep the value that it then gets:
 *
 * ```
 * stamped       the time or a counter, whatever the row holds    keeps it
 * derived       a function of the new row                        keeps it if triggers cannot be turned off
 * transformed   everything else                                  must get its earlier value
 * ```
 */

export interface Assignments {
  /** The fields of records that it assigns, as in `NEW.updated_at := now()`. */
  readonly assignedFields: readonly string[]
  readonly stampedFields: readonly string[]
  /** Such as a hashed password, a deadline, or the time of a payment. */
  readonly transformedFields: readonly string[]
  /** Those that it derives from their value in the old row. */
  readonly carriedFields: readonly string[]
}

export interface Token {
  /** In lower case; `?` for a string or a quoted identifier. */
  readonly word: string
  readonly name: string | undefined
}

type Tokens = readonly Token[]

const statementStarts = new Set([';', 'begin', 'then', 'else', 'loop'])
const clock =
  /\b(?:now|localtimestamp|current_date|(?:current|clock|statement|transaction)_timestamp)\b/
const counter = /^(?:(?:old|new) \. self|coalesce \( (?:old|new) \. self , \d+ \)) \+ 1$/
/** A time that is kept from going back, as in `greatest(now(), OLD.updated_at + '1 ms')`. */
const notEarlier = /\bold \. self \+ (?:interval )?\?|(?<=^greatest \(.*)\bold \. self/g
/** A condition on what the row holds, and not only on whether it has changed. */
const rowCondition = /\. other|\b(?:variable|null)\b/
/** An operator, or a call of a function that is not idempotent. */
const changing =
  /[-+*/|]|\b(?!(?:lower|upper|initcap|[blr]?trim|coalesce|nullif|round|abs|greatest|least) )\w+ \(/

export function readAssignments(tokens: Tokens): Assignments {
  const variables = readVariables(tokens)
  const assignments = [...tokens.keys()].flatMap((i) => {
    const { name } = tokens[i]!
    const value = tokens[i - 1]?.word === '.' ? findValue(tokens, i - 2, i) : undefined
    if (name === undefined || value === undefined) return []
    const describe = (part: Tokens): string => describeCode(part, name, variables)
    return [{ name, value: describe(value), guard: describe(findGuard(tokens, i)) }]
  })
  type Test = (assignment: (typeof assignments)[number]) => boolean
  const select = (test: Test): string[] => [
    ...new Set(assignments.filter(test).map(({ name }) => name)),
  ]
  const stamps: Test = ({ value, guard }) => !rowCondition.test(guard) && isStamp(value)
  const stampedFields = select(stamps)
  // As in the ELSE branch for a row that has not changed.
  const keepsStamp: Test = ({ name, value, guard }) =>
    value === 'old . self' && stampedFields.includes(name) && !rowCondition.test(guard)
  return {
    assignedFields: select(() => true),
    stampedFields,
    transformedFields: select((one) => !stamps(one) && !keepsStamp(one) && !isDerived(one.value)),
    carriedFields: select(({ value }) => value.includes('old . self')),
  }
}

function isStamp(value: string): boolean {
  if (counter.test(value)) return true
  const rest = value.replaceAll(notEarlier, '')
  const otherInput = rest === value ? /\. (?:self|other)/ : /\. other/
  return clock.test(rest) && !otherInput.test(rest) && !/[-+]|\bvariable\b/.test(rest)
}

function isDerived(value: string): boolean {
  if (clock.test(value) || /\b(?:old|variable)\b/.test(value)) return false
  return !(value.includes('new . self') && changing.test(value))
}

/** The value that is assigned to the target from `first` to `last`, if the tokens there are one. */
function findValue(tokens: Tokens, first: number, last: number): Tokens | undefined {
  const wordAt = (i: number): string => tokens[i]?.word ?? ''
  if (wordAt(first - 1) === 'into') {
    const start = tokens.findLastIndex(({ word }, i) => i < first && word === 'select')
    return tokens.slice(start + 1, first - 1)
  }
  const isAssigned = statementStarts.has(wordAt(first - 1)) && /^:?=$/.test(wordAt(last + 1))
  return isAssigned ? readUntil(tokens, last + 2, ';') : undefined
}

function readUntil(tokens: Tokens, start: number, end: string): Tokens {
  const found = tokens.findIndex(({ word }, i) => i >= start && word === end)
  return tokens.slice(start, found === -1 ? undefined : found)
}

/** The declared variables, each with all values that it is given. */
function readVariables(tokens: Tokens): ReadonlyMap<string, readonly Tokens[]> {
  const variables = new Map<string, Tokens[]>()
  let isDeclaring = false
  for (const [i, { word, name }] of tokens.entries()) {
    if (word === 'declare' || word === 'begin') isDeclaring = word === 'declare'
    else if (name === undefined) continue
    else if (isDeclaring && /^(?:declare|;)$/.test(tokens[i - 1]!.word)) {
      const declaration = readUntil(tokens, i, ';')
      const start = declaration.findIndex((one) => /^(?::?=|default)$/.test(one.word))
      variables.set(name, start === -1 ? [] : [declaration.slice(start + 1)])
    } else if (variables.has(name)) {
      const value = findValue(tokens, i, i)
      if (value !== undefined) variables.get(name)!.push(value)
    }
  }
  return variables
}

/** The conditions under which the statement at `index` is reached. */
function findGuard(tokens: Tokens, index: number): Tokens {
  const earlier = tokens.slice(0, index - 2)
  const isCaseStatement = (word: string, i: number): boolean =>
    word === 'case' && tokens[i - 1]?.word === 'end'
  if (tokens.some(({ word }, i) => word === 'loop' || isCaseStatement(word, i))) return earlier
  const blocks = [{ conditions: [] as Token[], returns: false }]
  for (const [i, { word }] of earlier.entries()) {
    if (word === 'return') blocks.at(-1)!.returns = true
    else if (word === 'if' && tokens[i - 1]?.word === 'end' && blocks.length > 1) {
      // What follows an IF that returns depends on its conditions too.
      const { conditions, returns } = blocks.pop()!
      if (returns) blocks.at(-1)!.conditions.push(...conditions)
      blocks.at(-1)!.returns ||= returns
    } else if (/^(?:els|else)?if$/.test(word)) {
      if (word === 'if') blocks.push({ conditions: [], returns: false })
      blocks.at(-1)!.conditions.push(...readUntil(tokens, i + 1, 'then'))
    }
  }
  return blocks.flatMap(({ conditions }) => conditions)
}

/**
 * Returns the words, in which each field of the row is `self` or `other`. A variable is replaced by
 * its value if it has only one, and otherwise by the word `variable`.
 */
function describeCode(
  tokens: Tokens,
  field: string,
  variables: ReadonlyMap<string, readonly Tokens[]>,
): string {
  const words = tokens.map(({ word, name }, i) => {
    if (name === undefined) return word
    if (tokens[i - 1]?.word === '.' && tokens[i + 1]?.word !== '(')
      return name === field ? 'self' : 'other'
    const values = variables.get(name)
    if (values === undefined) return word
    if (values.length !== 1) return 'variable'
    return describeCode(values[0]!, field, new Map(variables).set(name, []))
  })
  return words.join(' ')
}
