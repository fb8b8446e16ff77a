/**
 * Recognises the assignments with which a trigger only notes that its row was written, such as
 * `updated_at` and `version`. A rollback is such a write, so these columns may keep what the trigger
 * sets. Every other column must get its earlier value.
 *
 * Expressions are given as their tokens in upper case, joined by spaces. A column of the row is one
 * token, such as `NEW.A`.
 */

export interface Bookkeeping {
  /** `unchanged` assigns the column its own value, as in the ELSE branch of another assignment. */
  readonly kind: 'clock' | 'counter' | 'unchanged'
  /** For each condition that asks whether columns have changed: these columns, in upper case. */
  readonly watched: readonly (readonly string[])[]
}

const clock =
  '(?:NOW|SYSDATE|CUR(?:DATE|TIME)|(?:CURRENT_|UTC_|LOCAL|UNIX_)(?:DATE|TIME|TIMESTAMP))'
const preciseClock = '(?:NOW|SYSDATE|(?:CURRENT_|UTC_|LOCAL|UNIX_)TIMESTAMP|LOCALTIME)'
const anyClock = new RegExp(`(?:^| )${clock}(?: |$)`)

/** The current time, in any precision, unit or time zone. Does not expect parentheses. */
const bareClock = new RegExp(
  `^(?:(?:CAST|CONVERT_TZ|FLOOR|ROUND|UNIX_TIMESTAMP) )*${preciseClock}(?: \\d)?(?: , (?!NEW|OLD)\\S+ , (?!NEW|OLD)\\S+)?(?: \\* 1(?:000)+)?(?: AS (?:DATETIME|(?:UN)?SIGNED))?$`,
)

const counter = /^(?:(?:#|(?:COALESCE|IFNULL) # , \d+) \+ 1|1 \+ #)$/
const choice = /^(?:IF \( (.+?) , (.+) , (\S+) \)|CASE WHEN (.+?) THEN (.+) ELSE (\S+) END)$/

export function readsClock(expression: string): boolean {
  return anyClock.test(expression)
}

/**
 * @param column in upper case.
 * @param conditions under which the assignment runs; an empty text for one that is not known.
 */
export function readBookkeeping(
  column: string,
  value: string,
  conditions: readonly string[],
): Bookkeeping | undefined {
  const isOwn = (token: string): boolean => token === `OLD.${column}` || token === `NEW.${column}`
  if (isOwn(value)) return { kind: 'unchanged', watched: [] }
  const [condition, chosen, otherwise] = choice.exec(value)?.slice(1).filter(Boolean) ?? []
  if (otherwise !== undefined && isOwn(otherwise))
    return readBookkeeping(column, chosen!, [...conditions, condition!])
  const text = withoutParentheses(value).replaceAll(/\S+/g, (one) => (isOwn(one) ? '#' : one))
  const kind = bareClock.test(text) ? 'clock' : counter.test(text) ? 'counter' : undefined
  const watched = conditions.filter((one) => !isUnassignedTest(column, one)).map(watchedColumns)
  return kind !== undefined && watched.every((one) => one.length > 0)
    ? { kind, watched }
    : undefined
}

function withoutParentheses(text: string): string {
  return text
    .split(' ')
    .filter((token) => token !== '(' && token !== ')')
    .join(' ')
}

/** Whether the condition holds for every statement that does not set the column itself. */
function isUnassignedTest(column: string, condition: string): boolean {
  const [now, old] = [`NEW.${column}`, `OLD.${column}`]
  const tests = [
    ...['=', '<=>', '<='].map((sign) => `${now} ${sign} ${old}`),
    ...['=', '<=>', '>='].map((sign) => `${old} ${sign} ${now}`),
  ]
  const alternatives = withoutParentheses(condition).split(' OR ')
  return !condition.includes(' AND ') && alternatives.some((one) => tests.includes(one))
}

const comparison = /(?:NEW|OLD)\.(\S+) (<>|!=|<=>|=) (?:NEW|OLD)\.\1(?= |$)/g

/** The columns of a condition that means "one of them has changed"; otherwise none. */
function watchedColumns(condition: string): readonly string[] {
  const columns: string[] = []
  const form = condition.replaceAll(comparison, (_, column: string, sign: string) => {
    columns.push(column)
    return sign === '<>' || sign === '!=' ? 'changed' : 'same'
  })
  const alternatives = form
    .replaceAll(/\( (same|changed) \)/g, '$1')
    .replaceAll(/NOT (?:same|\( same(?: AND same)* \))/g, 'changed')
  return /^changed(?: OR changed)*$/.test(withoutParentheses(alternatives)) ? columns : []
}
