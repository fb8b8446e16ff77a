/** Describes the columns and views of one kind of archived record. */
import type { RecordWriter } from '../record-codec.ts'

/** The texts by which a record can be found without decoding it. */
export interface RecordColumns {
  readonly name: string
  /** Empty if the record has none. */
  readonly key: string
  readonly application: string
  readonly status: string
}

/** The values of a record that SQL can read. */
export interface RecordRow extends RecordColumns {
  /** Further values of the record, for {@link ViewColumn}. */
  readonly facts: readonly (string | number | null)[]
  /** The values of each branch or step. */
  readonly children: readonly (readonly (string | number | null)[])[]
  /** From `toViewJson`. */
  readonly input?: string | null
  readonly result?: string | null
}

/** A `time` is stored in ms since the Unix epoch. */
export type ValueType = 'text' | 'integer' | 'time'

export type ViewColumn =
  | keyof RecordColumns
  | ('order' | 'id' | 'startedAt' | 'endedAt' | 'erasedAt' | 'input' | 'result')
  /** A view with these has a row for each attribute. */
  | ('attribute' | 'value')
  /** With `isRequired`, the view omits the records that lack the fact. */
  | { readonly fact: number; readonly type: ValueType; readonly isRequired?: true }
  | { readonly child: number; readonly type: ValueType }

export interface TableLayout<Item> {
  /** Most records have this status, so PostgreSQL leaves it out of the index of statuses. */
  readonly usualStatus: string
  /**
   * The partitions `NAME.1`, `NAME.2`, … of a cluster have such records too. The views show those
   * under the cluster `NAME`.
   */
  readonly isPartitioned?: boolean
  /** The columns of each view, by name. A view with a `child` column has a row for each child. */
  readonly views: Readonly<Record<string, Readonly<Record<string, ViewColumn>>>>
  rowOf(item: Item): RecordRow
  /** The approximate memory that the complete record takes, in bytes. */
  sizeOf(item: Item): number
  /** The order of a record of this time, if the order is not itself a time. It may be inexact. */
  orderAt?(at: number): number
  /** Replaces the codec's `write`, if that omits something to keep files small. */
  write?(item: Item, writer: RecordWriter): void
  /** Returns the record without what lists do not show, and with all that searches compare. */
  abridge?(item: Item): Item
}
