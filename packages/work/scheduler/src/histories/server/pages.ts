/** Divides a workflow history into pages that fit into a frame. */
import { entryCountOf, signalCountOf, type WorkflowFiring } from '../core/history.ts'
import { lengthOf } from '../../core/history.ts'
import type { History } from '../../core/state.ts'
import type { HistoryPage, HistoryReceipt } from '../protocol/history.ts'
import { keyOfRequest } from '../protocol/requests.ts'

/** The lengths are in characters, each of which takes up to 3 bytes. */
const pageLength = 2 ** 19
const receiptLength = 2 ** 16
export const maxShortHistoryLength = 2 ** 15
/** A longer history is not sent again with each request. */
const maxRepeatedLength = 2 ** 11
const itemOverhead = 16

/** The space that is left in a page. */
class Budget {
  #length: number
  #takesAnySize: boolean

  /** @param takesAnySize whether the first item may exceed the length. */
  constructor(length: number, takesAnySize: boolean) {
    this.#length = length
    this.#takesAnySize = takesAnySize
  }

  take<Item>(items: readonly Item[], from: number, textOf: (item: Item) => string): Item[] {
    let end = from
    for (; end < items.length; end++) {
      this.#length -= textOf(items[end]!).length + itemOverhead
      if (this.#length < 0 && !this.#takesAnySize) break
      this.#takesAnySize = false
    }
    return items.slice(from, end)
  }
}

/** Returns at least one entry or signal, if there is one from these indexes on. */
export function buildPage(
  firing: WorkflowFiring,
  at: number,
  entryIndex: number,
  signalIndex: number,
): HistoryPage {
  return fillPage(firing, at, [entryIndex, signalIndex], new Budget(pageLength, true))
}

/** Returns at least one text, if there is one from this index on. */
export function takePage(texts: readonly string[], from: number): string[] {
  return new Budget(pageLength, true).take(texts, from, (text) => text)
}

/** Returns all of a short history, and none of a long one. After a request, it returns the end. */
export function buildFirstPage(firing: WorkflowFiring, at: number): HistoryPage {
  const tail = lengthOf(firing) > maxRepeatedLength ? buildTail(firing, at) : undefined
  if (tail !== undefined) return tail
  const isShort = lengthOf(firing) <= maxShortHistoryLength
  return fillPage(firing, at, [0, 0], new Budget(isShort ? Infinity : 0, false))
}

/** @param takesAnySize whether the first unseen signal is included even if it is large. */
export function buildReceipt(
  history: History,
  at: number,
  seen: number,
  takesAnySize: boolean,
): HistoryReceipt {
  return fillReceipt(history, at, seen, new Budget(receiptLength, takesAnySize))
}

/** A worker keeps a workflow that takes requests, and needs only its last checkpoint and what is new. */
function buildTail(firing: WorkflowFiring, at: number): HistoryPage | undefined {
  const { signals, seen, lastFrom } = firing.history
  if (keyOfRequest(signals.at(-1)?.text ?? '') === undefined) return undefined
  const from = Math.max(lastFrom - 1, 0)
  const page = fillPage(firing, at, [from, seen], new Budget(maxShortHistoryLength, false))
  const hasEntries = from + page.entries.length === page.entryCount
  return hasEntries && seen + page.signals.length === page.signalCount ? page : undefined
}

function fillPage(
  firing: WorkflowFiring,
  at: number,
  [entryIndex, signalIndex]: readonly [number, number],
  budget: Budget,
): HistoryPage {
  const { id: firingId, history } = firing
  return {
    firingId,
    generation: history.generation,
    entries: budget.take(history.entries, entryIndex, (text) => text),
    entryCount: entryCountOf(history),
    ...fillReceipt(history, at, signalIndex, budget),
  }
}

function fillReceipt(history: History, at: number, from: number, budget: Budget): HistoryReceipt {
  const signals = budget.take(history.signals, from, ({ text }) => text)
  // `at` promises that the attempt knows all earlier signals.
  const omittedAt = history.signals[from + signals.length]?.at ?? at
  return { at: Math.min(at, omittedAt), signals, signalCount: signalCountOf(history) }
}
