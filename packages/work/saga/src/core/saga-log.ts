/**
 * The append-only log of one saga. Entries and signals are stored as JSON, so their field names and
 * values must not change. A key identifies one visit of a state:
 *
 *     pay      pay#2 second visit      both[1]/pay in a branch      pay!undo its compensation
 */
import type { Ending, Variables } from './graph.ts'

/** The final status. `failed` means that the saga failed with nothing to compensate. */
export type Verdict = 'succeeded' | 'compensated' | 'failed'
export const operatorActions = ['forward', 'compensate', 'skip'] as const

export type EntryData =
  /** `shape` detects a definition that was changed without a new version. */
  | { readonly is: 'start'; readonly shape: number }
  /**
   * Follows `start` if a name is not valid in a header. The idempotency keys then have the form of
   * `toHeaderKey`. Workers up to 0.3.0 would use other keys, and refuse this kind of entry.
   */
  | { readonly is: 'headerKeys' }
  /**
   * Made durable before the step is called. `isFinal` means that the step cannot be undone. `code`
   * is the hash of the release; see `decideUnrecorded`.
   */
  | { readonly is: 'begin'; readonly key: string; readonly isFinal?: true; readonly code?: number }
  /** A sleep, wait or scope was entered. An `until` of 0 means no limit. */
  | {
      readonly is: 'enter'
      readonly key: string
      readonly until?: number
      readonly branches?: readonly Variables[]
    }
  /**
   * With `note`, the entry is not an outcome, but data for later attempts of a step. Release 0.2.0
   * refuses new kinds of entries, and ignores this one because no state has its key, `pay!note`.
   */
  | ({ readonly is: 'end'; readonly key: string; readonly note?: unknown } & Ending)
  /**
   * The step `key` is retried. This invalidates the decisions that were made after that step, in
   * its own flow and in the enclosing flows.
   */
  | { readonly is: 'again'; readonly key: string }
  /** From here on the saga keeps this direction, and its timeout no longer applies. */
  | { readonly is: 'turn'; readonly to: 'forward' | 'compensate'; readonly why: string }
  /**
   * A signal was processed. `refusal` is the reason why an action was not applied, or why an event
   * was not used.
   */
  | { readonly is: 'heard'; readonly index: number; readonly refusal?: string }
  | { readonly is: 'finish'; readonly verdict: Verdict; readonly why: string }

/** `at` is in ms since the Unix epoch, by the clock of the control plane. */
export type Entry = EntryData & { readonly at: number }

/**
 * An event, or an operator action (stored as `order`). An action includes the key of the step that
 * it applies to, so a repeated request cannot affect the next step.
 */
export interface Signal {
  readonly at: number
  readonly event?: string
  /** An application sends `cancel`, with its reason as `value`. */
  readonly order?: (typeof operatorActions)[number] | 'cancel'
  /** For an event: the only wait that may consume it. */
  readonly key?: string
  /** The operator who sent the signal. Absent if an application sent it. */
  readonly by?: string
  /** Why the data of an event is invalid. The runner sets it; it is not stored. */
  readonly problem?: string
  /** The data of an event. For `skip`, the variables that the step would have written. */
  readonly value?: unknown
}

export interface Slot {
  /** How many calls have started. */
  attempts: number
  isFinal: boolean
  entered: Extract<Entry, { is: 'enter' }> | undefined
  /** Undefined while the step is running. */
  ending: (Ending & { readonly at: number }) | undefined
  /** The position of `ending` among the entries. */
  endIndex: number
  readonly earlier: Ending[]
}

export const noteSuffix = '!note'
export const lostAttempt: Ending = {
  status: 'unknown',
  error: 'the process ended while the step was running',
}

export class SagaLog {
  readonly entries: Entry[] = []
  readonly slots = new Map<string, Slot>()
  /** By the key of their step or compensation. */
  readonly notes = new Map<string, unknown[]>()
  readonly processed = new Set<number>()
  turn: Extract<Entry, { is: 'turn' }> | undefined
  isFinished = false
  hasHeaderKeys = false

  constructor(entries: readonly Entry[] = []) {
    for (const entry of entries) this.add(entry)
  }

  add(entry: Entry): void {
    this.entries.push(entry)
    if ('note' in entry) return this.#addNote(entry.key.slice(0, -noteSuffix.length), entry.note)
    if (entry.is === 'headerKeys') this.hasHeaderKeys = true
    if (entry.is === 'turn') this.turn = entry
    if (entry.is === 'heard') this.processed.add(entry.index)
    else this.isFinished = entry.is === 'finish'
    if (!('key' in entry)) return
    const slot = this.#slotOf(entry.key)
    if (entry.is === 'again') {
      for (const [key, otherSlot] of this.slots) {
        const isInEnclosingFlow = entry.key.startsWith(key.slice(0, key.lastIndexOf('/') + 1))
        if (isInEnclosingFlow && otherSlot.attempts === 0 && otherSlot.endIndex > slot.endIndex)
          otherSlot.ending = undefined
      }
      return
    }
    if (entry.is === 'begin') {
      if (slot.attempts++ > 0) slot.earlier.push(slot.ending ?? lostAttempt)
      slot.isFinal = entry.isFinal === true
    } else if (entry.is === 'enter') slot.entered = entry
    slot.ending = entry.is === 'end' ? entry : undefined
    slot.endIndex = this.entries.length
  }

  /**
   * Returns the key of a step that cannot be undone and has succeeded or is running. With
   * `includesUnknown`, a step whose outcome is unknown counts too.
   */
  finalKey(includesUnknown: boolean): string | undefined {
    for (const [key, { isFinal, ending }] of this.slots) {
      if (
        isFinal &&
        ending?.status !== 'failed' &&
        (includesUnknown || ending?.status !== 'unknown')
      )
        return key
    }
    return undefined
  }

  #addNote(key: string, note: unknown): void {
    if (!this.notes.has(key)) this.notes.set(key, [])
    this.notes.get(key)!.push(note)
  }

  #slotOf(key: string): Slot {
    let slot = this.slots.get(key)
    if (slot === undefined) {
      slot = {
        attempts: 0,
        isFinal: false,
        entered: undefined,
        ending: undefined,
        endIndex: 0,
        earlier: [],
      }
      this.slots.set(key, slot)
    }
    return slot
  }
}

export function isSucceededOrSkipped({ status }: Pick<Ending, 'status'>): boolean {
  return status === 'succeeded' || status === 'skipped'
}
