/** The data of firings with a long history, and how it is counted; see protocol/long-history.ts. */
import type { StoredSignal } from '../protocol/durable.ts'
import { LongState, type Firing, type LongFields, type History, type State } from './state.ts'

export interface LongHistory extends Omit<History, keyof LongFields>, LongFields {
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

export interface LongFiring extends Firing {
  readonly memory: LongHistory
}

/** What a firing, an entry, a signal and a signal id count in addition to their texts. */
export const overheadBytes = { firing: 1000, entry: 24, signal: 100, signalId: 8 } as const
/** A new generation, and an ended firing, remember at least this many of the newest signal ids. */
export const keptSignalIds = 2 ** 16

export function longStateOf(state: State): LongState {
  return (state.long ??= new LongState())
}

export function isLong(firing: Firing | undefined): firing is LongFiring {
  return firing?.memory?.generation !== undefined
}

/** Gives a new durable firing a long history. */
export function makeLong(firing: Firing, fields: Partial<LongHistory>): LongFiring {
  // prettier-ignore
  const defaults = {
    summary: '', result: '', generation: 0, parent: undefined, isContinued: false, isTrimmed: false,
    replyTag: '', inputHash: 0, sizeBytes: 0, lastFrom: 0, lastEffectCount: 0,
  }
  Object.assign(firing.memory!, defaults, fields)
  return firing as LongFiring
}

export function entryCountOf({ entries }: History): number {
  return entries.length
}

export function signalCountOf({ signals }: History): number {
  return signals.length
}

/** A command may call this only with an index of at least `memory.seen`. */
export function signalsFrom({ signals }: History, index: number): readonly StoredSignal[] {
  return signals.slice(index)
}

export function hasUnseenSignal(memory: History): boolean {
  return signalCountOf(memory) > memory.seen
}

export function sizeOfEntries(entries: readonly string[]): number {
  return entries.reduce((sum, text) => sum + Buffer.byteLength(text) + overheadBytes.entry, 0)
}

export function sizeOfSignal(text: string): number {
  return Buffer.byteLength(text) + overheadBytes.signal
}

/** Returns what an open firing adds to {@link LongState.sizeBytes}. */
export function sizeOfLong({ trace, memory }: LongFiring): number {
  const { sizeBytes, summary, result, problemJson } = memory
  const textLength = trace.length + summary.length + result.length + problemJson.length
  return overheadBytes.firing + sizeBytes + textLength
}
