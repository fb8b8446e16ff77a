/**
 * The state that follows from the entries of a Dapr workflow. They are those of Settee's own
 * workflows: an activity is a step, and a timer is a sleep.
 *
 *     start  turn  begin pay#1  attempt  outcome  end  turn  close  finish
 *
 * An entry that the SDK must learn of adds an event to the inbox, and a `turn` moves it to the past.
 */
import { Unsaved } from '@settee/durable/internal/runner'
import type { StoredSignal } from '@settee/scheduler/internal/durable'
import type { Effect } from '@settee/scheduler/internal/histories'
import { History, readEntry, writeRecord } from '@settee/workflow/internal/external'
import type {
  Entry,
  EntryData,
  EntryOf,
  Operation,
  WorkflowResult,
} from '@settee/workflow/internal/external'
import {
  actionOf,
  beginEventOf,
  endEventOf,
  endingOf,
  firedEventOf,
  startEventOf,
} from './events.ts'
import { historyEvent, type HistoryEvent } from './messages.ts'
import { Results } from './results.ts'
import { readDaprSignal, readStart, readValueText, type DaprSignal, type Start } from './stored.ts'

export interface Identity {
  readonly appId: string
  readonly id: string
}

const finalStatuses = {
  returned: 'succeeded',
  continued: 'succeeded',
  failed: 'failed',
  cancelled: 'cancelled',
} as const

export class Instance {
  readonly identity: Identity
  readonly start: Start
  readonly history = new History()
  readonly unsaved = new Unsaved()
  readonly signals: DaprSignal[] = []
  /** Encoded events that the SDK has processed, and that it has yet to process. */
  readonly past: Buffer[] = []
  readonly inbox: Buffer[] = []
  /** In the order in which they began. A tag has the position. */
  readonly operations: Operation[] = []
  /** The timers that have not fired. */
  readonly timers = new Set<Operation>()
  /** The open activities of this application that no attempt is running. */
  readonly unstarted = new Set<Operation>()
  /** The activities that wait after a mistake. */
  readonly blocked = new Set<Operation>()
  /** By the id of its action: each activity, timer or child that is open. */
  readonly openById = new Map<number, Operation>()
  /** For each activity that gets the history: how many events of the past that is. */
  readonly propagatedCounts = new Map<Operation, number>()
  readonly results = new Results()
  /** The signals that became events, each with its position among all events of the inbox. */
  readonly raised: { readonly signal: number; position: number }[] = []
  readonly patches = new Set<string>()
  /** Unique to this generation of this run. */
  executionId = ''
  customStatus: string | undefined
  isSuspended = false
  startedAt: number | undefined
  updatedAt = 0
  turnAt = 0
  /** How many events the turns have taken from the inbox. */
  takenCount = 0
  /** The length of the past before the actions of the last turn. */
  lastTurnEnd = 0
  /** The characters of the unsaved entries and effects. */
  unsavedLength = 0
  /** How many entries of the last turn are missing, because a crash came between two saves. */
  #missingCount = 0
  /** What the turns since the last `begin` have taken. A retry takes these turns back. */
  #idleTurns: {
    readonly pastLength: number
    readonly events: readonly Buffer[]
    readonly patches: readonly string[]
  }[] = []
  readonly #counts = new Map<string, number>()
  readonly #isForDisplay: boolean

  /** @param isForDisplay adds the events that an SDK does not need, because the runtime acts on them. */
  constructor(identity: Identity, payload: string, isForDisplay = false) {
    this.identity = identity
    this.start = readStart(payload)
    this.#isForDisplay = isForDisplay
  }

  /** After an incomplete turn, the SDK repeats the actions that it does not find in the history. */
  get needsTurn(): boolean {
    const hasNews = this.inbox.length > 0 || this.#missingCount > 0
    return hasNews && !this.isSuspended && this.history.close === undefined
  }

  /** The history must be closed. */
  get result(): WorkflowResult {
    const { how, reason, value } = this.history.close!
    return { status: finalStatuses[how], reason, report: this.history.finish?.report, value }
  }

  /** @throws SETTEE_FORMAT_NEWER. */
  load(entries: readonly string[], signals: readonly StoredSignal[]): void {
    this.addSignals(signals)
    for (const text of entries) {
      this.#apply(readEntry(text))
      this.unsaved.addSaved(text)
    }
  }

  addSignals(signals: readonly StoredSignal[]): void {
    for (const signal of signals) this.signals.push(readDaprSignal(signal))
  }

  add(data: EntryData, at: number, effect?: Effect): void {
    const entry = { ...data, at }
    const text = writeRecord(entry)
    this.unsaved.push(text, effect)
    this.unsavedLength += text.length + (effect === undefined ? 0 : lengthOf(effect))
    this.#apply(entry)
  }

  /** Returns the key that the next operation with this label gets, such as `pay#2`. */
  nextKey(label: string): string {
    return `${label}#${(this.#counts.get(label) ?? 0) + 1}`
  }

  tagAt(position: number): string {
    return `${this.executionId}/${position}`
  }

  /** Returns undefined for the tag of an earlier generation or run. */
  findByTag(tag: string): Operation | undefined {
    const [executionId, position] = tag.split('/')
    return executionId === this.executionId ? this.operations[Number(position)] : undefined
  }

  #apply(entry: Entry): void {
    this.history.add(entry)
    this.updatedAt = Math.max(this.updatedAt, entry.at)
    const { is, at } = entry
    if (is === 'begin' || is === 'close') this.#missingCount--
    if (is === 'start') this.#start(entry)
    else if (is === 'begin') this.#begin(this.history.operations.get(entry.key)!)
    else if (is === 'end') this.#end(entry)
    else if (is === 'processed' && entry.refusal === undefined) this.#process(entry.signal, at)
    else if (is === 'attempt' || is === 'outcome') this.#trackAttempt(entry)
    else if (is === 'daprRetry') this.#retry(entry)
    else if (is === 'dapr') this.#applyOwn(entry)
    else if (is === 'close' && this.#isForDisplay)
      this.past.push(encodeEvent({ executionCompleted: endingOf(this.result) }, at))
  }

  #start({ seed, at }: EntryOf<'start'>): void {
    const { id, appId } = this.identity
    this.executionId = seed
    this.inbox.push(encodeEvent(startEventOf(this.start, { id, executionId: seed }, appId), at))
  }

  #begin(operation: Operation): void {
    const { key, kind, target, at } = operation.begin
    const hashAt = key.lastIndexOf('#')
    const { id, timer, propagation } = actionOf(operation)
    this.#counts.set(key.slice(0, hashAt), Number(key.slice(hashAt + 1)))
    this.operations.push(operation)
    this.openById.set(id, operation)
    this.#idleTurns = []
    this.results.unansweredFailures = []
    if (propagation !== undefined) this.propagatedCounts.set(operation, this.lastTurnEnd)
    if (timer !== undefined) this.timers.add(operation)
    if (kind === 'step' && target === undefined) this.unstarted.add(operation)
    this.past.push(encodeEvent(beginEventOf(operation, this.identity.appId), at))
  }

  #trackAttempt(entry: EntryOf<'attempt' | 'outcome'>): void {
    const operation = this.history.operations.get(entry.key)!
    if (entry.is === 'outcome' && entry.incident !== undefined) {
      this.unstarted.delete(operation)
      this.blocked.add(operation)
    } else if (this.blocked.delete(operation)) this.unstarted.add(operation)
  }

  /** The SDK then sees a history in which these activities have not ended, and the code has not failed. */
  #retry({ keys }: EntryOf<'daprRetry'>): void {
    const [turns, { results }, retriedKeys] = [this.#idleTurns.splice(0), this, new Set(keys)]
    const failures = results.unansweredFailures.splice(0)
    const taken = turns.flatMap(({ events }) => events)
    this.past.length = turns[0]?.pastLength ?? this.past.length
    for (const patch of turns.flatMap(({ patches }) => patches)) this.patches.delete(patch)
    this.takenCount -= taken.length
    for (const event of [...taken, ...this.inbox.splice(0)]) this.inbox.push(event)
    const ended = [...failures, ...results.pending]
    results.pending = ended.filter(({ operation }) => !retriedKeys.has(operation.key))
    for (const { operation, position } of ended.toReversed()) {
      if (!retriedKeys.has(operation.key)) continue
      this.inbox.splice(position - this.takenCount, 1)
      for (const later of [...this.raised, ...results.pending])
        if (later.position > position) later.position--
      results.unread.delete(operation)
      this.openById.set(actionOf(operation).id, operation)
      this.unstarted.add(operation)
    }
    this.#missingCount = Number(keys.length === 0)
  }

  #end({ key, signal, status, at }: EntryOf<'end'>): void {
    const operation = this.history.operations.get(key)!
    const { kind, until } = operation.begin
    if (kind === 'wait' && signal !== undefined) {
      // Only the SDK knows whether this wait has got the event, so its timer still fires.
      if (until === undefined) this.timers.delete(operation)
      return
    }
    if (this.timers.has(operation)) return this.#fire(operation, at)
    this.openById.delete(actionOf(operation).id)
    this.unstarted.delete(operation)
    const reply = signal === undefined ? undefined : this.signals[signal]!.reply
    if (kind === 'step' || kind === 'child') {
      this.results.pending.push({ operation, position: this.takenCount + this.inbox.length })
      this.inbox.push(encodeEvent(endEventOf(operation, reply), at))
    } else if (status === 'failed') this.results.unread.add(operation)
  }

  #fire(operation: Operation, at: number): void {
    this.timers.delete(operation)
    this.openById.delete(actionOf(operation).id)
    this.inbox.push(encodeEvent(firedEventOf(operation), at))
  }

  #process(signal: number, at: number): void {
    const { event: name, order, value: input } = this.signals[signal]!
    if (name !== undefined) {
      this.raised.push({ signal, position: this.takenCount + this.inbox.length })
      this.inbox.push(encodeEvent({ eventRaised: { name, input } }, at))
    } else if (order === 'suspend' || order === 'resume') {
      this.isSuspended = order === 'suspend'
      const event = this.isSuspended
        ? { executionSuspended: { input } }
        : { executionResumed: { input } }
      if (this.#isForDisplay) this.past.push(encodeEvent(event, at))
    } else if (order === 'dismiss') this.results.unread.clear()
  }

  #applyOwn({ what, key, count = 0, size = 0, version, value, at }: EntryOf<'dapr'>): void {
    if (what === 'status') this.customStatus = readValueText(value)
    if (what === 'fired') this.#fire(this.history.operations.get(key!)!, at)
    if (what !== 'turn') return
    const [events, patches] = [this.inbox.splice(0, count), version?.patches ?? []]
    this.#idleTurns.push({ pastLength: this.past.length, events, patches })
    this.past.push(encodeEvent({ workflowStarted: { version } }, at))
    for (const event of events) this.past.push(event)
    for (const patch of patches) this.patches.add(patch)
    this.takenCount += count
    this.lastTurnEnd = this.past.length
    this.results.deliver(this.takenCount, size > 0, this.history.open)
    this.#missingCount = size
    this.startedAt ??= at
    this.turnAt = at
  }
}

export function encodeEvent(event: HistoryEvent, at: number): Buffer {
  return historyEvent.encode({ id: -1, ...event, at })
}

function lengthOf(effect: Effect): number {
  return (effect.kind === 'signal' ? effect.text : effect.payload).length
}
