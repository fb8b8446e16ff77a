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

export function payloadLengthOf({ payload, history }: Firing): number {
  return history?.rows?.payloadLength ?? payload.length
}

/** Puts placeholders before the entries and signals that the firing has. */
export function addRows({ history }: Firing, rows: StoredRows): void {
  history!.rows = rows
  history!.entries = new Array<string>(rows.entryCount).fill('').concat(history!.entries)
  const signals = new Array<StoredSignal>(rows.signalCount).fill(absentSignal)
  history!.signals = signals.concat(history!.signals)
}

/** The opposite of {@link addRows}: returns a copy that has only the replicated data. */
export function withoutRows(firing: Firing): Firing {
  const { history } = firing
  if (history?.rows === undefined) return firing
  const entries = history.entries.slice(history.rows.entryCount)
  const signals = history.signals.slice(history.rows.signalCount)
  return { ...firing, payload: '', history: { ...history, entries, signals } }
}

/** Replaces the placeholders with what the rows have. */
export function fillHistory(firing: Firing, { payload, entries, signals }: Segment): void {
  const history = firing.history!
  const { entryCount, signalCount } = history.rows!
  firing.payload = payload
  history.entries = entries.slice(0, entryCount).concat(history.entries.slice(entryCount))
  history.signals = signals.slice(0, signalCount).concat(history.signals.slice(signalCount))
}
