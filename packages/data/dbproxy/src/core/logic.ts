/** The code that a database runs by itself when a statement uses a table. */

export type Event = 'select' | 'insert' | 'update' | 'delete' | 'truncate'

export interface Logic {
  /** In lower case. */
  readonly table: string
  /**
   * What `source` holds:
   *
   *     trigger, rule        code; null if it is hidden, or not written in SQL
   *     policy               a condition
   *     call                 the name of a function in a default, check, index or condition
   *     partition, cascade   the name of a table that the statement also changes
   *     hidden               the GRANT without which the table's triggers cannot be listed
   */
  readonly kind: 'trigger' | 'rule' | 'policy' | 'call' | 'partition' | 'cascade' | 'hidden'
  /** For messages, such as `the trigger "audit"`. */
  readonly label: string
  /** The events that activate it, such as `insert update`. */
  readonly events: string
  readonly source: string | null
}

/** The logic of one shard, by table. */
export type LogicByTable = ReadonlyMap<string, readonly Logic[]>

/** @param rows with the fields of {@link Logic} in their order. */
export function readLogic(rows: readonly (readonly (string | null)[])[]): LogicByTable {
  const logic = rows.map(([table, kind, label, events, source = null]) => ({
    table: table!.toLowerCase(),
    kind: kind as Logic['kind'],
    label: label!,
    events: events!.toLowerCase(),
    source,
  }))
  return Map.groupBy(logic, ({ table }) => table)
}
