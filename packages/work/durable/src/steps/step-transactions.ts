/**
 * Lets each global transaction of a step commit at most once.
 *
 *     settle earlier notes ─► committed before? ─► no: work ─► store a note ─► commit ─► note the outcome
 *                                    └► yes: return the recorded result
 *
 * A commit is requested only after its note is durable, and only the current attempt can store a
 * note. A second note with one identity is written only after the first is known to be rolled back.
 */
import { hash } from 'node:crypto'
import {
  currentBusinessKey,
  currentContext,
  isSetteeError,
  runWithContext,
  type RequestContext,
} from '@settee/kit/internal'
import { maxEntryBytes, openClients } from '@settee/scheduler/internal/durable'
import type { TransactionInterceptor } from '@settee/scheduler/internal/durable'
import type { StepEnding } from '../core/step-ending.ts'
import { badOption, stepError } from '../errors.ts'
import { stepMessages } from '../message-catalog.ts'
import { settleTransaction, type TransactionOutcome } from './settle-transaction.ts'
import type { StepAttempt } from './step-attempt.ts'
import { describeResult, minRoomBytes, readNote, restoreResult } from './transaction-notes.ts'
import type { CommitNote, OverflowNote } from './transaction-notes.ts'

type Options = Parameters<TransactionInterceptor>[0]
type RunTransaction = Parameters<TransactionInterceptor>[1]
type Recorded = CommitNote | OverflowNote

/** The identity of the enclosing transaction, whose replay skips the transactions inside it. */
const enclosingId: unique symbol = Symbol('enclosing transaction')
type ScopedContext = RequestContext & { readonly [enclosingId]?: string }

export class StepTransactions {
  readonly #attempt: StepAttempt
  readonly #isUndo: boolean
  /** By xid. */
  readonly #recorded = new Map<string, Recorded>()
  readonly #outcomes = new Map<string, TransactionOutcome>()
  /** The notes without an outcome whose commit this attempt is not waiting for. */
  readonly #unsettled = new Set<Recorded>()
  /** By identity. */
  readonly #committed = new Map<string, CommitNote>()
  /** For each identity without its ordinal: how many ordinals were given out, and the free ones. */
  readonly #ordinals = new Map<string, { count: number; readonly free: number[] }>()
  readonly #usedIds = new Set<string>()
  #settling: Promise<void> | undefined
  #overflow: Promise<void> | undefined
  #undecided: { readonly xid: string; readonly error: string } | undefined
  #hasLostResult = false
  #state: 'running' | 'succeeded' | 'failed' = 'running'

  constructor(attempt: StepAttempt, notes: readonly unknown[]) {
    this.#attempt = attempt
    this.#isUndo = attempt.undoes !== undefined
    for (const note of notes.map(readNote)) {
      if (note.is === 'outcome') this.#setOutcome(note.xid, note.outcome)
      else {
        this.#recorded.set(note.xid, note)
        // A compensation can do nothing about transactions whose xids it does not know.
        if (note.is === 'commit' || this.#isOwn(note)) this.#unsettled.add(note)
      }
    }
  }

  /** For a compensation: the names of its step's committed transactions, unless some have no note. */
  get committedNames(): string[] | undefined {
    const notes = [...this.#recorded.values()].filter((note) => !this.#isOwn(note))
    if (!notes.every((note) => note.is === 'commit')) return undefined
    return notes
      .filter(({ xid }) => this.#outcomes.get(xid) === 'committed')
      .map(({ name }) => name)
  }

  /** Called before the function. A step that creates its client itself settles in `tx.run`. */
  async prepare(): Promise<void> {
    if (this.#isUndo || openClients.size > 0) await this.#settle()
  }

  async run(options: Options, run: RunTransaction): Promise<unknown> {
    // Work that a successful step has left running is not part of the step.
    if (this.#state === 'succeeded') return run()
    const { id, release } = this.#identify(options)
    try {
      if (this.#unsettled.size > 0) await this.#settle()
      this.#checkNotFailed(options.name)
      const note = this.#committed.get(id)
      if (note === undefined) return await this.#commit(id, options.name, run)
      this.#log(
        'info',
        'an earlier attempt has committed this transaction, so it is not run again',
        note,
      )
      return restoreResult(note, () => (this.#hasLostResult = true))
    } catch (error) {
      // If the step repeats the call itself, it repeats this transaction and not a further one.
      release()
      throw error
    }
  }

  /** Ends the attempt, and corrects its outcome even if its function has caught an error. */
  end(ending: StepEnding): StepEnding {
    const undecided = this.#undecided
    this.#state = ending.status === 'succeeded' && !undecided ? 'succeeded' : 'failed'
    if (undecided !== undefined)
      return {
        status: 'unknown',
        error: undecided.error,
        isHopeless: true,
        undecided: undecided.xid,
      }
    if (ending.error === undefined) {
      for (const [id, note] of this.#committed)
        if (!this.#usedIds.has(id))
          this.#log(
            'warn',
            'an earlier attempt has committed a transaction that this attempt did not ask for; names and keys must be the same in every attempt',
            note,
          )
      return ending
    }
    const mayHaveCommitted = this.#recorded
      .values()
      .some((note) => this.#isOwn(note) && this.#outcomes.get(note.xid) !== 'rolledBack')
    if (!mayHaveCommitted) return ending
    if (!this.#hasLostResult) return { ...ending, status: 'unknown' }
    const { retryMs: _retryMs, ...finalEnding } = ending
    return { ...finalEnding, status: 'unknown', isHopeless: true }
  }

  #identify({ name, key }: Options): { readonly id: string; readonly release: () => void } {
    const isValid =
      typeof key === 'string' ? key !== '' : typeof key === 'bigint' || Number.isFinite(key)
    if (key !== undefined && !isValid)
      throw badOption(`the key of transaction "${name}" must be a non-empty string or a number`)
    const parent = (currentContext() as ScopedContext)[enclosingId]
    const keyText = (key as string | number | bigint | undefined)?.toString()
    const identity = JSON.stringify([parent, name, currentBusinessKey(), keyText])
    const ordinals = this.#ordinals.get(identity) ?? { count: 0, free: [] }
    this.#ordinals.set(identity, ordinals)
    const ordinal = ordinals.free.sort((a, b) => a - b).shift() ?? ordinals.count++
    const id = hash('sha256', identity + ordinal, 'base64url').slice(0, 22)
    this.#usedIds.add(id)
    return { id, release: () => void ordinals.free.push(ordinal) }
  }

  async #commit(id: string, name: string, run: RunTransaction): Promise<unknown> {
    let note: CommitNote | undefined
    let isRequested = false
    const beforeCommit = async (xid: string, result: unknown): Promise<void> => {
      if (this.#state === 'succeeded') return
      this.#checkNotFailed(name)
      const roomBytes = this.#attempt.notes.roomBytes?.() ?? Infinity
      if (roomBytes < minRoomBytes) return (this.#overflow ??= this.#addOverflow())
      // Large results must leave room for the notes of later transactions.
      const maxBytes = Math.min(Math.floor(roomBytes / 2), maxEntryBytes - minRoomBytes)
      const side = this.#isUndo && { isUndo: true as const }
      note = { is: 'commit', id, name, xid, ...side, ...describeResult(result, maxBytes) }
      this.#recorded.set(xid, note)
      await this.#store(note)
      isRequested = true
    }
    try {
      const context: ScopedContext = { ...currentContext(), [enclosingId]: id }
      const result = await runWithContext(context, () => run(beforeCommit))
      if (note !== undefined) this.#addOutcome(note.xid, 'committed')
      return result
    } catch (error) {
      if (note === undefined) throw error
      if (!isRequested || isSetteeError(error, 'SETTEE_TX_ROLLED_BACK'))
        this.#addOutcome(note.xid, 'rolledBack')
      else this.#unsettled.add(note)
      throw error
    }
  }

  async #addOverflow(): Promise<void> {
    const xid = `${this.#attempt.key} attempt ${this.#attempt.attempt}`
    const note: OverflowNote = { is: 'overflow', xid, ...(this.#isUndo && { isUndo: true }) }
    this.#recorded.set(xid, note)
    this.#log(
      'warn',
      'there is no room to record more transactions, so only an operator can repeat this step',
    )
    await this.#store(note)
  }

  async #store(note: Recorded): Promise<void> {
    try {
      await this.#attempt.notes.add(note)
    } catch (error) {
      if (this.#state !== 'succeeded') throw error
    }
  }

  #settle(): Promise<void> {
    return (this.#settling ??= this.#settleEach().finally(() => (this.#settling = undefined)))
  }

  async #settleEach(): Promise<void> {
    for (const note of this.#unsettled) {
      const outcome = note.is === 'commit' ? await settleTransaction(note.xid) : undefined
      this.#addOutcome(note.xid, outcome ?? this.#askOperator(note))
    }
  }

  /** After the incident, only an operator starts another attempt, and that is the answer. */
  #askOperator(note: Recorded): TransactionOutcome {
    const { xid } = note
    if (this.#attempt.earlier.some(({ undecided }) => undecided === xid))
      return this.#isOwn(note) ? 'rolledBack' : 'committed'
    const code = this.#isOwn(note) ? 'saga.undecided' : 'saga.undecidedBeforeUndo'
    const error =
      note.is === 'commit'
        ? stepMessages.format(code, { name: note.name, xid })
        : stepMessages.format('saga.transactionsUnrecorded')
    this.#undecided = { xid, error }
    throw stepError('SETTEE_SAGA_UNDECIDED', error)
  }

  #addOutcome(xid: string, outcome: TransactionOutcome): void {
    this.#setOutcome(xid, outcome)
    // If this note is lost, the next attempt asks the coordinator.
    this.#attempt.notes.add({ is: 'outcome', xid, outcome }).catch(() => {})
  }

  #setOutcome(xid: string, outcome: TransactionOutcome): void {
    const note = this.#recorded.get(xid)
    if (note === undefined) return
    this.#outcomes.set(xid, outcome)
    this.#unsettled.delete(note)
    if (outcome === 'committed' && note.is === 'commit' && this.#isOwn(note))
      this.#committed.set(note.id, note)
  }

  #isOwn(note: Recorded): boolean {
    return (note.isUndo === true) === this.#isUndo
  }

  #checkNotFailed(name: string): void {
    if (this.#state !== 'failed') return
    const { key, attempt } = this.#attempt
    throw stepError(
      'SETTEE_SAGA_CONFLICT',
      `the transaction "${name}" cannot commit, because attempt ${attempt} of step "${key}" has ended`,
    )
  }

  #log(level: 'info' | 'warn', message: string, note?: CommitNote): void {
    const { id, key: step, attempt, run } = this.#attempt
    const fields = note && { transaction: note.name, xid: note.xid }
    run.writeLog(level, message, { id, step, attempt, ...fields })
  }
}
