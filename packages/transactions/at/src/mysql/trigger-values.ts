/**
 * The values that triggers assign during a rollback. MySQL cannot turn a trigger off, so a restored
 * row may differ from the after image of the statement that changed it before. Ignoring such
 * columns would hide other writers. Instead the rollback writes the trigger's values into that
 * after image, also if it is in the undo log of an earlier branch.
 */
import type { Row, StatementUndoLog } from '../undo/undo-log.ts'
import { isSameValue } from './column-types.ts'
import { changedColumns, keyOf, valueIn } from './images.ts'
import type { Column, Table } from './table.ts'

interface Difference {
  readonly column: Column
  readonly written: Row
  readonly stored: Row
}

export class TriggerValues {
  /** By table name; the differences by key and column name. */
  readonly #tables = new Map<string, { table: Table; differences: Map<string, Difference> }>()

  get isEmpty(): boolean {
    return this.#tables.values().every(({ differences }) => differences.size === 0)
  }

  /** Notes that the undo wrote one row, and the server stored another. */
  add(table: Table, written: Row, stored: Row): void {
    const differences = this.#tables.get(table.name)?.differences ?? new Map<string, Difference>()
    this.#tables.set(table.name, { table, differences })
    for (const column of changedColumns(table, written, stored))
      differences.set(keyOf(table, written) + column.name, { column, written, stored })
  }

  /**
   * Moves the values that concern `record` into its after image. Call it from the latest record to
   * the earliest.
   * @returns the same record if no value concerns it.
   */
  applyTo(record: StatementUndoLog): StatementUndoLog {
    const entry = this.#tables.get(record.tableName)
    if (entry === undefined || record.extension === undefined) return record
    const { table, differences } = entry
    const count = differences.size
    const rows = record.afterImage.rows.map((row) => {
      const key = keyOf(table, row)
      const fields = row.fields.map((field) => {
        const difference = differences.get(key + field.name)
        if (difference === undefined) return field
        differences.delete(key + field.name)
        const { column, written, stored } = difference
        // If they differ, another writer has changed the column between the two statements.
        if (!isSameValue(column.type, field.value, valueIn(written, field.name))) return field
        return { ...field, value: valueIn(stored, field.name) }
      })
      return { fields }
    })
    return differences.size === count
      ? record
      : { ...record, afterImage: { ...record.afterImage, rows } }
  }
}
