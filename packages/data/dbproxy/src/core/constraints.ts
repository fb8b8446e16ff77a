/** The triggers and foreign keys that act on a write, read from the database catalog. */

type Row = readonly (string | null)[]

/** One column of a foreign key with a referential action. Names are in lower case. */
export interface Cascade {
  readonly table: string
  readonly column: string
  readonly parent: string
  readonly parentColumn: string
  readonly onUpdate: Action
  readonly onDelete: Action
}

type Action = 'cascade' | 'set null' | 'set default' | 'restrict' | 'no action'

export interface Constraints {
  /** MySQL only. */
  readonly hasTriggers: boolean
  /**
   * The cascades of all tables, not only of this table, because one cascade can trigger another.
   */
  readonly cascades: readonly Cascade[]
}

/**
 * @param rows of kind, name and detail: `trigger` and its table; `cascade`, its table,
 *   and the other fields of a {@link Cascade} as a JSON array.
 */
export function readConstraints(table: string, rows: readonly Row[]): Constraints {
  const hasTriggers = rows.some(
    ([kind, name]) => kind === 'trigger' && name!.toLowerCase() === table.toLowerCase(),
  )
  const cascades = rows
    .filter(([kind]) => kind === 'cascade')
    .map(([, name, detail]): Cascade => {
      const fields = JSON.parse(detail!.toLowerCase()) as [string, string, string, Action, Action]
      const [column, parent, parentColumn, onUpdate, onDelete] = fields
      return { table: name!.toLowerCase(), column, parent, parentColumn, onUpdate, onDelete }
    })
  return { hasTriggers, cascades }
}

/** Replaces comments, string literals and identifier quotes with spaces. */
export function codeOf(text: string): string {
  return text.replaceAll(/'[^']*'|--[^\n]*|\/\*.*?\*\/|"[^"]*"|`[^`]*`/gs, (part) =>
    /^["`]/.test(part) ? ` ${part.slice(1, -1)} ` : ' '.repeat(part.length),
  )
}

/** The lower-case names of the functions that an SQL text from the catalog calls. */
export function callsInCode(code: string): string[] {
  const call =
    /\b(?:(?:current|utc)_(?:timestamp|date|time)|localtime(?:stamp)?)\b|\b\w+(?=\s*\()/gi
  return (code.match(call) ?? []).map((name) => name.toLowerCase())
}
