/**
 * Checks the reads, writes and watches of the registers. Each write has a value of its own, so
 * every value that a client sees identifies one write.
 */
import { checkLinearizability } from '@settee/test-support/linearizability/check'
import {
  registerModel,
  type RegisterOperation,
} from '@settee/test-support/linearizability/registers'
import type { Histories } from './histories.ts'
import { registerKeys, type KvWorld } from './world.ts'

/** The changes that one watch, with its resumptions, has delivered for one range. */
export interface WatchedRange {
  readonly range: number
  readonly after: number
  through: number
  readonly revisions: Set<number>
}

interface Write {
  readonly key: string
  readonly value: string
  readonly revision: number
}

export class RegisterAuditor {
  readonly #world: KvWorld
  readonly #histories: Histories
  readonly #operations: { operation: RegisterOperation; revision: number | undefined }[] = []
  /** The writes that any client has seen, by range and revision, and by value. */
  readonly #byRevision = new Map<string, Write>()
  readonly #byValue = new Map<string, Write>()
  readonly #seenValues = new Set<string>()
  readonly #refusedValues = new Set<string>()
  readonly #watches: WatchedRange[] = []

  constructor(world: KvWorld, histories: Histories) {
    this.#world = world
    this.#histories = histories
  }

  /** @param revision any revision in the response, which shows the history that has given it. */
  addOperation(operation: RegisterOperation, revision: number | undefined): void {
    this.#operations.push({ operation, revision })
  }

  onRefused(value: string): void {
    this.#refusedValues.add(value)
  }

  onSeen(write: Write): void {
    const { key, value, revision } = write
    this.#seenValues.add(value)
    // A recovery gives every key this revision.
    if (revision === this.#histories.floor) return
    const place = `${this.#world.rangeOf(key)} ${revision}`
    const { value: otherValue } = this.#byRevision.get(place) ?? write
    const { revision: otherRevision } = this.#byValue.get(value) ?? write
    this.#check(
      otherValue === value,
      'a revision has one write',
      `${place}: ${value}, ${otherValue}`,
    )
    const text = `${value} at ${otherRevision} and ${revision}`
    this.#check(otherRevision === revision, 'a write takes effect once', text)
    this.#byRevision.set(place, write)
    this.#byValue.set(value, write)
  }

  startWatch(range: number, after: number): WatchedRange {
    this.#watches.push({ range, after, through: after, revisions: new Set() })
    return this.#watches.at(-1)!
  }

  onChange(watched: WatchedRange, revision: number): void {
    const text = `range ${watched.range} has ${revision} after ${watched.through}`
    this.#check(revision > watched.through, 'a watch is ordered', text)
    watched.revisions.add(revision)
    this.onPosition(watched, revision)
  }

  onPosition(watched: WatchedRange, revision: number): void {
    const isSame = this.#histories.of(revision) === this.#histories.of(watched.after)
    this.#check(isSame, 'a watch ends with its history', `${revision} after ${watched.after}`)
    watched.through = Math.max(watched.through, revision)
  }

  /** @param revisions by range, what the survivor had applied when the others were lost. */
  checkRecovered(revisions: readonly number[]): void {
    for (const key of registerKeys) {
      const range = this.#world.rangeOf(key)
      const found = this.#histories.found[range]!.items.get(key)?.modifyRevision ?? 0
      const later = [...this.#byValue.values()].filter(
        (one) => one.key === key && one.revision > found,
      )
      if (later.length > 0) this.#world.count('recoveries that lost writes')
      const lost = later.find(({ revision }) => revision <= revisions[range]!)
      this.#check(lost === undefined, 'a recovery keeps what the survivor has', `${lost?.value}`)
    }
  }

  checkAll(): void {
    for (const value of this.#refusedValues) {
      this.#check(!this.#seenValues.has(value), 'a refused write has no effect', value)
    }
    for (const { key, revision, value } of this.#byValue.values()) {
      for (const { range, after, through, revisions } of this.#watches) {
        if (range !== this.#world.rangeOf(key) || revision <= after || revision > through) continue
        const text = `${value} at ${revision}, in a watch from ${after} to ${through}`
        this.#check(revisions.has(revision), 'a watch is complete', text)
      }
    }
    this.#checkHistory(0, [])
    if (this.#histories.floor < Infinity) this.#checkHistory(1, this.#listRecoveredValues())
  }

  #listRecoveredValues(): RegisterOperation[] {
    return registerKeys.map((key) => {
      const value = this.#histories.found[this.#world.rangeOf(key)]!.items.get(key)?.value ?? null
      const input = { type: 'write', key, value } as const
      return { client: 'the recovery', input, start: 0, response: { end: 0, output: true } }
    })
  }

  #checkHistory(history: number, first: readonly RegisterOperation[]): void {
    const { lostUs, recoveredUs } = this.#histories
    const operations = this.#operations.filter(({ operation, revision }) => {
      const { input, start, response } = operation
      if (revision !== undefined) return this.#histories.of(revision) === history
      // The key was absent. During the recovery, that may be the answer of either history.
      if (response !== undefined) return history === 0 ? response.end < recoveredUs : start > lostUs
      // Nothing depends on an unanswered write that nobody has seen.
      return input.type !== 'read' && this.#seenValues.has(String(input.value))
    })
    for (const { operation, revision } of history === 0 ? operations : []) {
      const isLate = revision !== undefined && operation.start > recoveredUs
      this.#check(!isLate, 'an ended history answers nothing', operation.client)
    }
    const all = [...first, ...operations.map(({ operation }) => operation)]
    const { kind, explanation } = checkLinearizability(registerModel, all)
    this.#check(kind === 'linearizable', 'the history is linearizable', explanation)
  }

  #check(holds: boolean, invariant: string, text: string): void {
    this.#world.check(holds, invariant, text)
  }
}
