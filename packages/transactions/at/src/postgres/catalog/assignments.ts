/**
 * Classifies the assignments to a row's fields in the source of a trigger. A rollback fires the
 * trigger again, and the class says whether a field may keep the value that it then gets:
 *
 * ```
 * stamped       the current time or a counter, unconditionally   keeps it
 * derived       a built-in function of the new row               keeps it if triggers cannot be turned off
 * transformed   everything else                                  must get its earlier value
 * ```
 *
 * The patterns list what is safe, so that an unknown form is restored.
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
  /** In lower case; `?` for a string or a quoted identifier, and `instant` for a string such as '1 ms'. */
  readonly word: string
  readonly name: string | undefined
}

type Tokens = readonly Token[]

const statementStarts = new Set([';', 'begin', 'then', 'else', 'loop'])
const counter = /^(?:(?:old|new) \. self|coalesce \( (?:old|new) \. self , \d+ \)) \+ 1$/
/** Each of them gives the current time, `T`, in another precision, unit or time zone. */
const clockForms = [
  /\b(?:now|(?:clock|statement|transaction)_timestamp) \( \)/,
  /\b(?:current_|local)timestamp(?: \( \d \))?/,
  /(?<!\b(?!then|else)\w+ )\( T \)/,
  /T at time zone \?|timezone \( \?(?: : : text)? , T \)/,
  /T : : (?:timestamp(?:tz)?(?: \( \d \))?(?: with(?:out)? time zone)?|bigint|int8|int(?:eger)?)(?!\w)/,
  /extract \( epoch from T \)|(?:floor|round|trunc) \( T \)|T \* 1(?:000)+(?!\d)/,
  /date_trunc \( instant , T \)/,
  // A time that is kept from going back.
  /greatest \( (?:T , LATER|LATER , T) \)/,
  /case when (?:tg_op = \? and )?old \. self > (?:= )?T then LATER else T end/,
]
const anyClockForm = new RegExp(clockForms.map(({ source }) => source).join('|'), 'g')
const nextInstant = /\bold \. self(?: \+ (?:interval )?instant(?: : : interval)?)?(?= [,)]| else)/g
/** The tests of the kind of change, and of the depth of triggers. */
const eventTest =
  /\btg_op (?:[=<>!] |not |in )+(?:\( (?:\? , )*\? \)|\?)|\bpg_trigger_depth \( \) [=<> ]+\d/g
/** What remains of a condition that asks only whether the row, or the field itself, has changed. */
const changeTest = /^(?:\s|[(),.*=<>!]|\b(?:new|old|self|row|is|not|distinct|from|and|or)\b)*$/
/** The words of an expression whose value depends on nothing but the new row. */
const pureWords = new Set(
  (
    'new self other instant case when then else end and or not is null true false in like ilike ' +
    'between distinct from as cast array interval text varchar int integer bigint numeric boolean ' +
    'date jsonb json tsvector regconfig pg_catalog lower upper initcap trim btrim ltrim rtrim both ' +
    'leading trailing coalesce nullif round abs floor ceil greatest least concat concat_ws left ' +
    'right length char_length substr substring replace regexp_replace translate split_part md5 ' +
    'lpad rpad unaccent date_trunc array_to_string to_tsvector setweight'
  ).split(' '),
)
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
  const stamps: Test = ({ value, guard }) => holdsForEachChange(guard) && isStamp(value)
  const stampedFields = select(stamps)
  // As in the ELSE branch for a row that has not changed.
  const keepsStamp: Test = ({ name, value, guard }) =>
    value === 'old . self' && stampedFields.includes(name) && holdsForEachChange(guard)
  return {
    assignedFields: select(() => true),
    stampedFields,
    transformedFields: select((one) => !stamps(one) && !keepsStamp(one) && !isDerived(one)),
    carriedFields: select(({ value }) => value.includes('old . self')),
  }
}

/** @param condition its words in lower case, joined by spaces, with `self` for the assigned field. */
export function holdsForEachChange(condition: string): boolean {
  return changeTest.test(condition.replaceAll(eventTest, ''))
}

function isStamp(value: string): boolean {
  if (counter.test(value)) return true
  let rest = value.replaceAll('pg_catalog . ', '').replaceAll(nextInstant, 'LATER')
  for (let earlier = ''; rest !== earlier; rest = rest.replaceAll(anyClockForm, 'T')) earlier = rest
  return rest === 'T'
}

function isDerived({ value, guard }: { value: string; guard: string }): boolean {
  const isPure = (code: string): boolean =>
    (code.match(/\b[a-z_]\w*/g) ?? []).every((word) => pureWords.has(word))
  // Only the condition may compare the two rows.
  if (!isPure(value) || !isPure(guard.replaceAll(eventTest, '').replaceAll(/\b(?:old|row)\b/g, '')))
    return false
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
