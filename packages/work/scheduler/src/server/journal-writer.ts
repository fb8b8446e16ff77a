/**
 * Writes commands to the journal in order, with many commands per record. While the journal refuses
 * writes, requests (`submit`) fail. Decisions (`decide`) wait instead, because the planner and the
 * dispatcher already rely on them.
 */
import type { Replica } from '@settee/journal/internal'
import type { SetteeError } from '@settee/kit/internal'
import type { Command, Content, Decide, Kind, JournalRecord } from '../core/commands.ts'
import { evictionCommandFields } from '../core/eviction/commands.ts'
import { longCommandFields } from '../core/long-commands.ts'
import { jobError } from '../errors.ts'
import { lengthOfEntries } from '../protocol/durable.ts'
import { maxEncodedBytes, measureBytes } from '../protocol/long-fields.ts'

interface Waiter {
  readonly resolve: (result: number) => void
  readonly reject: (error: Error) => void
}

interface Batch {
  readonly commands: Command[]
  /** The waiter of each command, at the same index. */
  readonly commandWaiters: (Waiter | undefined)[]
  /** Waiters for the batch as a whole. */
  readonly batchWaiters: Waiter[]
  weight: number
  /** The part of `weight` that belongs to long histories, in bytes. */
  longBytes: number
}

export interface JournalWriterOptions {
  readonly replica: Pick<Replica<JournalRecord, readonly number[]>, 'propose'>
  readonly stamp: () => Omit<JournalRecord, 'commands'>
  /** Called when there is something to flush, or when a batch was applied. */
  readonly wake: () => void
}

/**
 * The approximate number of characters per record. A character takes up to 3 bytes, and the journal
 * limits a record to 8 MiB.
 */
const maxBatchSize = 2 ** 19
const maxPendingSize = 32 * maxBatchSize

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
  #proposedLongBytes = 0

  constructor(options: JournalWriterOptions) {
    this.#options = options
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

  /** @deprecated Use {@link submit}. */
  ask<K extends Kind>(kind: K, content: Content<K>): Promise<number> {
    return this.submit(kind, content)
  }

  /** Resolves when all decisions so far are applied. */
  durable(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.refusal !== undefined) throw this.refusal
      this.#lastBatch().batchWaiters.push({ resolve, reject })
    })
  }

  /** Whether a matching command may still be applied, even if the journal now refuses writes. */
  isProposed<K extends Kind>(kind: K, predicate: (content: Content<K>) => boolean): boolean {
    const matches = (one: Command) => one.kind === kind && predicate(one.content as Content<K>)
    return this.#proposedBatches.values().some(({ commands }) => commands.some(matches))
  }

  /** @deprecated Use {@link isProposed}. */
  isTaken<K extends Kind>(kind: K, predicate: (content: Content<K>) => boolean): boolean {
    return this.isProposed(kind, predicate)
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
        this.#proposedLongBytes > 0 && this.#proposedLongBytes + batch.longBytes > maxEncodedBytes
      if (isQueueFull && !isLast && this.refusal === undefined) return
      this.refusal = undefined
      replica.propose({ ...stamp(), commands: batch.commands }, (error, results) => {
        if (error === undefined) return this.#resolveBatch(batch, results!)
        this.refusal = toJobError(error)
        if (this.#proposedBatches.has(batch))
          reject(batch, jobError('SETTEE_JOB_UNCONFIRMED', error.message))
      })
      if (this.refusal !== undefined) return this.#rejectRequests(this.refusal)
      this.#proposedBatches.add(batch)
      this.#proposedLongBytes += batch.longBytes
      this.#batches.shift()
    }
  }

  #add(command: Command, commandWaiter: Waiter | undefined): void {
    const isLong = command.kind in longCommandFields || command.kind in evictionCommandFields
    const longBytes = isLong ? measureBytes(command.content) : 0
    const weight = longBytes || estimateSize(command)
    // A large value leaves no room for other commands in its record.
    const batch = longBytes > maxBatchSize ? this.#addBatch() : this.#lastBatch()
    batch.longBytes += longBytes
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
    const batch = { commands: [], commandWaiters: [], batchWaiters: [], weight: 0, longBytes: 0 }
    this.#batches.push(batch)
    this.#options.wake()
    return batch
  }

  #resolveBatch(batch: Batch, results: readonly number[]): void {
    this.#removeFromPending(batch)
    if (this.#proposedBatches.delete(batch)) this.#proposedLongBytes -= batch.longBytes
    for (let i = 0; i < results.length; i++) batch.commandWaiters[i]?.resolve(results[i]!)
    for (const { resolve } of batch.batchWaiters) resolve(0)
    this.#options.wake()
  }

  #rejectRequests(refusal: SetteeError): void {
    const batches = this.#batches
    this.#batches = []
    // Keep a batch even if it is empty, because proposing a batch is how the writer detects that
    // the journal works again.
    this.#lastBatch()
    for (const batch of batches) {
      this.#removeFromPending(batch)
      reject(batch, refusal)
      for (const [i, command] of batch.commands.entries()) {
        if (batch.commandWaiters[i] === undefined) this.#add(command, undefined)
      }
    }
  }

  #removeFromPending({ commands, weight }: Batch): void {
    this.pendingCount -= commands.length
    this.#pendingSize -= weight
  }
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
  if (kind === 'define' || kind === 'calendar' || kind === 'split')
    return JSON.stringify(content).length
  if (kind === 'save') {
    const { entries, trouble } = (content as Content<'save'>).checkpoint
    return 128 + trouble.length + lengthOfEntries(entries)
  }
  const {
    payload = '',
    trace = '',
    text = '',
    worker = '',
  } = content as Partial<Content<'call'> & Content<'start'> & Content<'end'>>
  return 128 + payload.length + trace.length + text.length + worker.length
}
