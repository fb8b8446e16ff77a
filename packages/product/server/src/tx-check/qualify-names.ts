/**
 * Adds the scratch schema to the names in the check's own SQL, for a pooler that does not pass on a
 * search_path. `SET` cannot replace this: the setting would reach the pooler's other clients, and
 * the check's next statement could run in another session, on the user's tables.
 */
import { postgresSchema } from '@settee/at/internal/forms'

const definition = /^CREATE [A-Z ]*(?:TABLE|VIEW|SEQUENCE|FUNCTION|PROCEDURE) (\w+)/gm
const names = Array.from(postgresSchema.matchAll(definition), (match) => match[1]).join('|')
/** Some columns have the name of a table, so the preceding word decides. */
const keywords = 'TABLE|VIEW|SEQUENCE|INTO|UPDATE|FROM|JOIN|USING|ONLY|REFERENCES|OF|ON|TO'
const relation = String.raw`(?<=\b(?:${keywords})\s+|INHERITS \(|nextval\(')(?:${names})(?![\w.])`
const reference = new RegExp(String.raw`${relation}|\b(?:${names})(?=\()`, 'g')

/** It knows only the syntax of the check's statements. Its test covers each of them. */
export function qualifyNames(sql: string, schema: string): string {
  return sql.replaceAll(reference, `${schema}.$&`)
}
