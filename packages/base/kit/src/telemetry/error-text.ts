/** The text of a failure that is stored or sent: in an incident, a dead letter or a saga's log. */
import { errorsWithin, isSetteeError, messageOf } from '../errors.ts'
import { printable } from '../text/printable.ts'
import { isDatabaseError, queryFailedText, type ErrorFields } from '../text/statement-values.ts'
import { hideSecrets } from './log-fields.ts'

/** The most root causes that are named, for an error that combines several. */
const maxRoots = 5
const databaseFields = ['code', 'originalCode', 'constraint', 'table', 'column']

/**
 * Returns the message of `error`, its root cause, and the code and names that a database has
 * reported. The text has no statement's values, secrets or control characters. Never throws.
 */
export function describeError(error: unknown, maxLength = 4096): string {
  // Settee's own messages already explain their causes.
  const errors = errorsWithin(
    error,
    (one) => isSetteeError(one) && String(one.code).startsWith('SETTEE_'),
  )
  const message = messageOf(error)
  const roots = [...errors.keys()].filter((one) => errors.get(one)!.length === 0)
  const visibleText = message.slice(0, maxLength * 0.8)
  const causes = [...new Set(roots.slice(0, maxRoots).map(messageOf))]
    .filter(
      (text) => text !== queryFailedText && !visibleText.includes(text.slice(0, maxLength / 2)),
    )
    .join('; ')
  const facts = [...new Set([...errors.keys()].flatMap(factsOf))]
    .filter((fact) => !(message + causes).includes(fact))
    .join(', ')
  // A long message must not displace its cause.
  const factsText = facts && ` (${clean(facts, maxLength / 5)})`
  const ending = (causes && (message && ': ') + clean(causes, maxLength / 2)) + factsText
  return clean(message, maxLength - ending.length) + ending
}

function factsOf(error: unknown): string[] {
  try {
    const fields = error as ErrorFields
    if (!isDatabaseError(fields)) return []
    return databaseFields.flatMap((name) => {
      const value = fields[name] ?? fields[`${name}_name`]
      if (typeof value !== 'string') return []
      return /code/i.test(name) ? `code ${value}` : `${name} "${value}"`
    })
  } catch {
    return []
  }
}

function clean(text: string, maxLength: number): string {
  // A secret that crosses the limit is recognized only by its end.
  const safeText = hideSecrets(text.slice(0, maxLength + 1024)).replaceAll(/(?!\n)\p{Cc}/gu, ' ')
  const shown = printable(safeText)
  return (shown.length > maxLength ? `${shown.slice(0, maxLength - 1)}…` : shown).toWellFormed()
}
