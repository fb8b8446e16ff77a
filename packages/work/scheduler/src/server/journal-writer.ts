/**
 * Writes commands to the journal in order, with many commands per record. While the journal refuses
 * writes, requests (`submit`) fail. Decisions (`decide`) wait instead, because the planner and the
 * dispatcher already rely on them. A record that only ends runs, and for which nobody waits, lingers:
 * it shares the flush of a later record.
 */
import type { Done, Replica } from '@settee/journal/internal'
import type { SetteeError } from '@settee/kit/internal'
import type { Command, Content, Decide, Kind, JournalRecord } from '../core/commands.ts'
import { blockCommandFields } from '../core/blocks/commands.ts'
import { evictionCommandFields } from '../core/eviction/commands.ts'
import type { Forecast, PendingRecord } from '../core/forecast.ts'
import { historyCommandFields } from '../histories/core/commands.ts'
import { partitionCommandFields } from '../core/partitions/commands.ts'
import type { ShardRun } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { lengthOfEntries } from '../protocol/durable.ts'
import { maxEncodedBytes, measureBytes } from '../histories/protocol/fields.ts'

interface Waiter {
  readonly resolve: (result: number) => void
  readonly reject: (error: Error) => void
}

interface Batch extends PendingRecord {
  readonly commands: Command[]
  /** The waiter of each command, at the same index. */
  readonly commandWaiters: (Waiter | undefined)[]
  /** Waiters for the batch as a whole. */
  readonly batchWaiters: Waiter[]
  weight: number
  /** The part of `weight` that belongs to workflow histories, in bytes. */
  historyBytes: number
  /** Whether the batch starts a flush. Otherwise it lingers. */
  isUrgent: boolean
}

export interface JournalWriterOptions {
  readonly replica: Pick<Replica<JournalRecord, readonly number[]>, 'propose'>
  readonly stamp: () => Omit<JournalRecord, 'commands'>
  /** Called when there is something to flush, or when a batch was applied. */
  readonly wake: () => void
  /** Without it, every record starts a flush. */
  readonly forecast?: Forecast
}

/**
 * The approximate number of characters per record. A character takes up to 3 bytes, and the journal
 * limits a record to 8 MiB.
 */
const maxBatchSize = 2 ** 19
const maxPendingSize = 32 * maxBatchSize
const lingering = { linger: true }

export class JournalWriter {
  /** The number of commands that are not applied yet. */
  pendingCount = 0
  /** Why the journal refuses writes, temporarily or permanently. */
  refusal: SetteeError | undefined
  readonly #options: JournalWriterOptions
  #batches: Batch[] = []
  /** Batches that the journal has accepted but not applied yet. */
  readonly #proposedBatches = new Set<Batch>()
  #pendingSize = 0
  #proposedHistoryBytes = 0
  #lingeringCount = 0

  constructor(options: JournalWriterOptions) {
    this.#options = options
  }

  /** Whether commands other than lingering ends are not applied yet. */
  get isBusy(): boolean {
    return this.pendingCount > this.#lingeringCount
  }

  /** Whether {@link submit} would accept a command now. */
  get hasRoom(): boolean {
    return this.refusal === undefined && this.#pendingSize < maxPendingSize
  }

  readonly decide: Decide = (kind, content) => this.#add({ kind, content }, undefined)

  /**
   * Resolves with the result from apply.ts. Throws SETTEE_JOB_FULL, _BUSY, _CLOSED or _UNCONFIRMED.
   */
  submit<K extends Kind>(kind: K, content: Content<K>): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.refusal !== undefined) throw this.refusal
      if (this.#pendingSize >= maxPendingSize)
        throw jobError(
          'SETTEE_JOB_BUSY',
          'too many commands are waiting to be written to the journal',
        )
      this.#add({ kind, content }, { resolve, reject })
    })
  }

  /**
   * Like {@link submit}, for a command and those that start its run, which are stored or dropped
   * together. Call it only if the writer {@link hasRoom}.
   *
   * @param run from `Forecast.findRun` for the first command.
   */
  submitWithRun(commands: readonly Command[], run: ShardRun): Promise<number> {
    return new Promise((resolve, reject) => {
      const batch = this.#lastBatch()
      for (let i = 0; i < commands.length; i++)
        this.#push(batch, commands[i]!, i === 0 ? { resolve, reject } : ignoredResult)
      batch.isUrgent = true
      this.#options.forecast!.addRun(batch, run)
    })
  }

  /**
   * Resolves when all decisions so far are applied.
   *
   * @param isPatient lets the ends of this turn linger.
   */
  durable(isPatient = false): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.refusal !== undefined) throw this.refusal
      const batch = this.#lastBatch()
      batch.isUrgent ||= !isPatient || batch.commands.length === 0
      batch.batchWaiters.push({ resolve, reject })
    })
  }

  /** Starts the flush of the ends that linger. */
  expedite(): void {
    const isWaiting = this.#lingeringCount > 0 || this.#batches.length > 0
    if (isWaiting && this.refusal === undefined) this.#lastBatch().isUrgent = true
  }

  /** Whether a matching command may still be applied, even if the journal now refuses writes. */
  isProposed<K extends Kind>(kind: K, predicate: (content: Content<K>) => boolean): boolean {
    const matches = (one: Command) => one.kind === kind && predicate(one.content as Content<K>)
    return this.#proposedBatches.values().some(({ commands }) => commands.some(matches))
  }

  /**
   * Proposes the waiting batches. This also retries a journal that has refused writes.
   *
   * @param isLast false lets large values wait until earlier ones are applied. A journal with a full
   *   queue would refuse the requests of all clients.
   */
  flush(isLast = false): void {
    const { replica, stamp } = this.#options
    while (this.#batches.length > 0) {
      const batch = this.#batches[0]!
      const isQueueFull =
        this.#proposedHistoryBytes > 0 &&
        this.#proposedHistoryBytes + batch.historyBytes > maxEncodedBytes
      if (isQueueFull && !isLast && this.refusal === undefined) return
      this.refusal = undefined
      const { at, steadyMs } = stamp()
      const done: Done<readonly number[]> = (error, results) => {
        if (error === undefined) return this.#resolveBatch(batch, results!)
        this.refusal = toJobError(error)
        if (this.#proposedBatches.has(batch))
          reject(batch, jobError('SETTEE_JOB_UNCONFIRMED', error.message))
      }
      const { commands, isUrgent } = batch
      replica.propose({ at, steadyMs, commands }, done, isUrgent ? undefined : lingering)
      if (this.refusal !== undefined) return this.#rejectRequests(this.refusal)
      this.#proposedBatches.add(batch)
      if (!isUrgent) this.#lingeringCount += commands.length
      this.#proposedHistoryBytes += batch.historyBytes
      this.#batches.shift()
    }
  }

  #add(command: Command, commandWaiter: Waiter | undefined): void {
    const { forecast } = this.#options
    const historyBytes = measureHistoryBytes(command)
    // A large value leaves no room for other commands in its record.
    const batch = historyBytes > maxBatchSize ? this.#addBatch() : this.#lastBatch()
    this.#push(batch, command, commandWaiter, historyBytes)
    const mayLinger = forecast?.add(batch, command) === true
    batch.isUrgent ||= !mayLinger || commandWaiter !== undefined
  }

  #push(
    batch: Batch,
    command: Command,
    commandWaiter: Waiter | undefined,
    historyBytes = measureHistoryBytes(command),
  ): void {
    const weight = historyBytes || estimateSize(command)
    batch.historyBytes += historyBytes
    batch.commands.push(command)
    batch.commandWaiters.push(commandWaiter)
    batch.weight += weight
    this.#pendingSize += weight
    this.pendingCount++
  }

  #lastBatch(): Batch {
    const last = this.#batches.at(-1)
    return last !== undefined && last.weight < maxBatchSize ? last : this.#addBatch()
  }

  #addBatch(): Batch {
    // prettier-ignore
    const batch: Batch = {
      commands: [], commandWaiters: [], batchWaiters: [], weight: 0, historyBytes: 0, isUrgent: false,
      isPending: true, isUncertain: false, names: [],
    }
    this.#batches.push(batch)
    this.#options.wake()
    return batch
  }

  #resolveBatch(batch: Batch, results: readonly number[]): void {
    this.#removeFromPending(batch)
    if (this.#proposedBatches.delete(batch)) {
      this.#proposedHistoryBytes -= batch.historyBytes
      if (!batch.isUrgent) this.#lingeringCount -= batch.commands.length
    }
    for (let i = 0; i < results.length; i++) batch.commandWaiters[i]?.resolve(results[i]!)
    for (const { resolve } of batch.batchWaiters) resolve(0)
    this.#options.wake()
  }

  #rejectRequests(refusal: SetteeError): void {
    const batches = this.#batches
    this.#batches = []
    // Keep a batch even if it is empty, because proposing a batch is how the writer detects that
    // the journal works again.
    const probe = this.#lastBatch()
    probe.isUrgent = true
    this.#options.forecast?.reset(probe)
    for (const batch of batches) {
      this.#removeFromPending(batch)
      reject(batch, refusal)
      for (const [i, command] of batch.commands.entries()) {
        if (batch.commandWaiters[i] === undefined) this.#add(command, undefined)
      }
    }
  }

  #removeFromPending(batch: Batch): void {
    this.pendingCount -= batch.commands.length
    this.#pendingSize -= batch.weight
    this.#options.forecast?.remove(batch)
  }
}

/** Marks a command as a request, which is dropped if the journal refuses its record. */
const ignoredResult: Waiter = { resolve() {}, reject() {} }

const historyKinds = new Set(
  [historyCommandFields, evictionCommandFields, blockCommandFields, partitionCommandFields].flatMap(
    Object.keys,
  ),
)

/** Returns 0 for a command that has no text of unlimited length. */
function measureHistoryBytes({ kind, content }: Command): number {
  if (historyKinds.has(kind)) return measureBytes(content)
  const { payload = '', text = '' } = content as Partial<Content<'call'> & Content<'end'>>
  return payload.length + text.length > maxBatchSize / 2 ? measureBytes(content) : 0
}

function reject({ commandWaiters, batchWaiters }: Batch, error: Error): void {
  for (const waiter of [...commandWaiters, ...batchWaiters]) waiter?.reject(error)
}

function toJobError({ code, message }: SetteeError): SetteeError {
  if (code === 'SETTEE_JOURNAL_FULL') return jobError('SETTEE_JOB_FULL', message)
  return jobError(code === 'SETTEE_JOURNAL_BUSY' ? 'SETTEE_JOB_BUSY' : 'SETTEE_JOB_CLOSED', message)
}

/** Estimates the size of a command in characters, including 128 for its names and numbers. */
function estimateSize({ kind, content }: Command): number {
  if (kind === 'define' || kind === 'calendar' || kind === 'split' || kind === 'claim')
    return JSON.stringify(content).length
  if (kind === 'useQuota') return 256 * (content as Content<'useQuota'>).uses.length
  if (kind === 'save') {
    const { entries, problemJson } = (content as Content<'save'>).checkpoint
    return 128 + problemJson.length + lengthOfEntries(entries)
  }
  const {
    payload = '',
    trace = '',
    headers = '',
    text = '',
    worker = '',
  } = content as Partial<
    Content<'call'> & Content<'setAttributes'> & Content<'start'> & Content<'end'>
  >
  return 128 + payload.length + trace.length + headers.length + text.length + worker.length
}
