/** The replicated state of alerts: three tables, and commands that put or delete a row. */
import { refuseUnknownKind } from '@settee/kit/internal'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import type { StoredAlert } from '../core/alerts.ts'
import type { Mute, Rule } from './api.ts'
import { defaultRules } from './default-rules.ts'
import { withCurrentMetric } from './renamed-metrics.ts'

interface Rows {
  /**
   * The rules that users have set. Built-in rules are not stored, so that a new release can change
   * them. Null disables a built-in rule.
   */
  readonly rules: Rule | null
  /** The mutes. The table keeps the name `quiets` because journal records contain that name. */
  readonly quiets: Mute
  readonly alerts: StoredAlert
}

/** A journal record. It deletes the key if `row` is absent. */
export type AlertCommand = {
  [Table in keyof Rows]: { readonly table: Table; readonly key: string; readonly row?: Rows[Table] }
}[keyof Rows]

export class AlertMachine {
  readonly tables: { readonly [Table in keyof Rows]: Map<string, Rows[Table]> } = {
    rules: new Map(),
    quiets: new Map(),
    alerts: new Map(),
  }

  /** The effective rules: the built-in rules, overridden by the stored ones. */
  get rules(): readonly Rule[] {
    const rulesByName = new Map([
      ...defaultRules.map((rule) => [rule.name, rule] as const),
      ...this.tables.rules,
    ])
    return [...rulesByName.values()].filter((rule) => rule !== null)
  }

  get mutes(): readonly Mute[] {
    return [...this.tables.quiets.values()]
  }

  encode(command: AlertCommand, writer: ByteWriter): void {
    writer.utf8(JSON.stringify(toRecord(command)))
  }

  decode(reader: ByteReader): AlertCommand {
    return fromRecord(JSON.parse(reader.utf8(reader.remaining)) as AlertRecord)
  }

  apply({ table, key, row }: AlertCommand): void {
    refuseUnknownKind('a record of the alerts', table, this.tables)
    const rows: Map<string, unknown> = this.tables[table]
    if (row === undefined) rows.delete(key)
    else rows.set(key, row)
  }

  snapshot(): Uint8Array {
    const commands = Object.entries<Map<string, unknown>>(this.tables).flatMap(([table, rows]) =>
      Array.from(rows, ([key, row]) => toRecord({ table, key, row } as AlertCommand)),
    )
    return Buffer.from(JSON.stringify(commands))
  }

  restore(bytes: Uint8Array): void {
    for (const rows of Object.values(this.tables)) rows.clear()
    for (const record of JSON.parse(Buffer.from(bytes).toString()) as AlertRecord[])
      this.apply(fromRecord(record))
  }
}

/** A command as it is stored: the `message` of an alert is called `sentence`. @format */
interface AlertRecord {
  readonly table: string
  readonly key: string
  readonly row?: (Readonly<Partial<Rule>> & { readonly sentence?: string }) | null
}

function toRecord(command: AlertCommand): AlertRecord {
  if (command.table !== 'alerts' || command.row === undefined) return command
  const { message, ...fields } = command.row
  return { ...command, row: { ...fields, sentence: message } }
}

function fromRecord(record: AlertRecord): AlertCommand {
  const { table, row } = record
  if (table === 'rules' && row)
    return {
      ...record,
      row: { ...row, condition: withCurrentMetric(row.condition!) },
    } as AlertCommand
  if (table !== 'alerts' || !row) return record as AlertCommand
  const { sentence, ...fields } = row
  return { ...record, row: { ...fields, message: sentence } } as AlertCommand
}
