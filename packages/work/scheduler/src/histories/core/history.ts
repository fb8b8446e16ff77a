/** The data of a workflow's firing, and how it is counted; see ../protocol/history.ts. */
import type { StoredSignal } from '../../protocol/durable.ts'
import {
  HistoryState,
  type Firing,
  type WorkflowFields,
  type History,
  type State,
} from '../../core/state.ts'

export interface WorkflowHistory extends Omit<History, keyof WorkflowFields>, WorkflowFields {
  /** The tag of the reply that the parent has yet to get. Empty if it expects none. */
  replyTag: string
  /** The hash of the first generation's payload, with which a repeated start is compared. */
  inputHash: number
  /** The size of the payload, entries, signals and signal ids that are in memory. */
  sizeBytes: number
  /** `from` of the last append that added entries, and its number of effects. */
  lastFrom: number
  lastEffectCount: number
}

export interface WorkflowFiring extends Firing {
  readonly history: WorkflowHistory
}

/** What a firing, an entry, a signal and a signal id count in addition to their texts. */
export const overheadBytes = { firing: 1000, entry: 24, signal: 100, signalId: 8 } as const
/** A new generation, and an ended firing, remember at least this many of the newest signal ids. */
export const keptSignalIds = 2 ** 16

export function historyStateOf(state: State): HistoryState {
  return (state.histories ??= new HistoryState())
}

export function isWorkflow(firing: Firing | undefined): firing is WorkflowFiring {
  return firing?.history?.generation !== undefined
}

/** Gives a new durable firing a workflow history. */
export function makeWorkflow(firing: Firing, fields: Partial<WorkflowHistory>): WorkflowFiring {
  // prettier-ignore
  const defaults = {
    summary: '', result: '', generation: 0, parent: undefined, isContinued: false, isTrimmed: false,
    replyTag: '', inputHash: 0, sizeBytes: 0, lastFrom: 0, lastEffectCount: 0,
  }
  Object.assign(firing.history!, defaults, fields)
  return firing as WorkflowFiring
}

export function entryCountOf({ entries }: History): number {
  return entries.length
}

export function signalCountOf({ signals }: History): number {
  return signals.length
}

/** A command may call this only with an index of at least `history.seen`. */
export function signalsFrom({ signals }: History, index: number): readonly StoredSignal[] {
  return signals.slice(index)
}

export function hasUnseenSignal(history: History): boolean {
  return signalCountOf(history) > history.seen
}

export function sizeOfEntries(entries: readonly string[]): number {
  return entries.reduce((sum, text) => sum + Buffer.byteLength(text) + overheadBytes.entry, 0)
}

export function sizeOfSignal(text: string): number {
  return Buffer.byteLength(text) + overheadBytes.signal
}

/** Returns what an open firing adds to {@link HistoryState.sizeBytes}. */
export function sizeOfWorkflow({ trace, history }: WorkflowFiring): number {
  const { sizeBytes, summary, result, problemJson } = history
  const textLength = trace.length + summary.length + result.length + problemJson.length
  return overheadBytes.firing + sizeBytes + textLength
}
