/**
 * The beginning of a woken firing's history stays in its rows. The replicated state has placeholders
 * for it, so lengths and indexes are right on every node. A node that has read the rows replaces
 * them, which no command and no snapshot can observe.
 */
import { struct, uint } from '@settee/kit/internal/fields'
import type { StoredSignal } from '../../protocol/durable.ts'
import type { Firing, StoredRows } from '../state.ts'
import type { Segment } from './head.ts'

// prettier-ignore
export const storedRows = struct<StoredRows>({
  write: uint, checksum: uint, entryCount: uint, signalCount: uint, payloadLength: uint,
})

const absentSignal: StoredSignal = { at: 0, text: '' }

export function payloadLengthOf({ payload, memory }: Firing): number {
  return memory?.rows?.payloadLength ?? payload.length
}

/** Puts placeholders before the entries and signals that the firing has. */
export function addRows({ memory }: Firing, rows: StoredRows): void {
  memory!.rows = rows
  memory!.entries = new Array<string>(rows.entryCount).fill('').concat(memory!.entries)
  const signals = new Array<StoredSignal>(rows.signalCount).fill(absentSignal)
  memory!.signals = signals.concat(memory!.signals)
}

/** The opposite of {@link addRows}: returns a copy that has only the replicated data. */
export function withoutRows(firing: Firing): Firing {
  const { memory } = firing
  if (memory?.rows === undefined) return firing
  const entries = memory.entries.slice(memory.rows.entryCount)
  const signals = memory.signals.slice(memory.rows.signalCount)
  return { ...firing, payload: '', memory: { ...memory, entries, signals } }
}

/** Replaces the placeholders with what the rows have. */
export function fillHistory(firing: Firing, { payload, entries, signals }: Segment): void {
  const memory = firing.memory!
  const { entryCount, signalCount } = memory.rows!
  firing.payload = payload
  memory.entries = entries.slice(0, entryCount).concat(memory.entries.slice(entryCount))
  memory.signals = signals.slice(0, signalCount).concat(memory.signals.slice(signalCount))
}
