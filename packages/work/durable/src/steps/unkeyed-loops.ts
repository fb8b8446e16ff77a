/**
 * Detects a step that runs several transactions of one name without a key. Only their order tells
 * them apart, so if the list has changed, a repeated step takes one item's record for another's.
 */
import { remember } from '@settee/kit/internal'
import type { StepAttempt } from './step-attempt.ts'
import { minRoomBytes, type Note } from './transaction-notes.ts'

/** The loops that this process has seen in any run, for each definition. */
const loopsByScope = new WeakMap<object, Map<string, true>>()
const maxLoopsPerScope = 1000

export class UnkeyedLoops {
  readonly #attempt: StepAttempt
  /** The xids of the step's notes, and so the marks among them. */
  readonly #noted: Set<string>
  readonly #reusedNames = new Set<string>()

  constructor(attempt: StepAttempt, notes: readonly Note[]) {
    this.#attempt = attempt
    this.#noted = new Set(notes.map(({ xid }) => xid))
  }

  /**
   * Registers a call without a key. Returns true if the attempt may skip or repeat an item.
   * @param hasSibling whether this or an earlier attempt has made a second such call.
   */
  isAmbiguous(name: string, hasSibling: boolean, reusesRecord: boolean): boolean {
    const mark = this.#markOf(name)
    const isKnown = loopsByScope.get(this.#attempt.scope)?.has(mark) === true
    if (reusesRecord) this.#reusedNames.add(name)
    if (!hasSibling && !isKnown && !this.#noted.has(mark)) return false
    if (!isKnown) this.#warn(name, mark)
    if (!this.#noted.has(mark)) this.#note(mark)
    return this.#reusedNames.has(name)
  }

  /** Remembers that the records of this name have no keys. */
  mark(name: string): void {
    if (!this.isNoted(name)) this.#note(this.#markOf(name))
  }

  isNoted(name: string): boolean {
    return this.#noted.has(this.#markOf(name))
  }

  #markOf(name: string): string {
    return `loop ${JSON.stringify([this.#attempt.spanName, name])}`
  }

  #warn(name: string, mark: string): void {
    const { scope, id, key: step, run } = this.#attempt
    if (!loopsByScope.has(scope)) loopsByScope.set(scope, new Map())
    remember(loopsByScope.get(scope)!, maxLoopsPerScope, mark, true)
    const message = `step "${step}" calls tx.run more than once with the name "${name}" and no key, so a repeat could skip an item; pass key, or isOrderFixed: true if every attempt has the same items in the same order`
    run.writeLog('warn', message, { id, step })
  }

  /** Workers of 0.3.0 refuse a new kind of note, but ignore the outcome of an unknown xid. */
  #note(mark: string): void {
    const { notes } = this.#attempt
    this.#noted.add(mark)
    if ((notes.roomBytes?.() ?? Infinity) < minRoomBytes) return
    notes.add({ is: 'outcome', xid: mark, outcome: 'rolledBack' } satisfies Note).catch(() => {})
  }
}
