/** Finds requests in a history; see histories/protocol/requests.ts. */
import { keyOfAnswer, keyOfRequest } from '../protocol/requests.ts'
import { readRunFacts } from '../protocol/runs.ts'
import { addSignalId, hasSignal } from '../../core/history.ts'
import type { Firing } from '../../core/state.ts'

interface RequestIndex {
  entryCount: number
  signalCount: number
  /** The answer to each request, or an empty text. */
  readonly answers: Map<string, string>
}

/** A signal id that stands for those of earlier firings, and is forgotten when they would be. @format */
const lostIdsMark = '\0lost'
/** Only a history in which a request is looked up gets an index. */
const indexes = new WeakMap<Firing, RequestIndex>()

/**
 * Returns the answer, an empty text if there is none yet, or undefined if the history does not have
 * the request or is not loaded.
 */
export function findAnswer(firing: Firing, key: string): string | undefined {
  const { entries, signals } = firing.history!
  if (entries[0] === '') return undefined
  const index = indexes.get(firing) ?? { entryCount: 0, signalCount: 0, answers: new Map() }
  indexes.set(firing, index)
  for (; index.signalCount < signals.length; index.signalCount++) {
    const found = keyOfRequest(signals[index.signalCount]!.text)
    if (found !== undefined) index.answers.set(found, '')
  }
  for (; index.entryCount < entries.length; index.entryCount++) {
    const found = keyOfAnswer(entries[index.entryCount]!)
    if (found !== undefined) index.answers.set(found, entries[index.entryCount]!)
  }
  return index.answers.get(key)
}

export function listRequestKeys({ history }: Firing): string[] {
  return history!.signals.flatMap(({ text }) => keyOfRequest(text) ?? [])
}

/** For a firing that is reopened from the archive, which has no signal ids. */
export function restoreRequestIds(firing: Firing): void {
  const { history } = firing
  if (history!.generation! > 0 || readRunFacts(history!.entries) !== undefined)
    markIdsAsLost(firing)
  for (const key of listRequestKeys(firing)) addSignalId(history!, key)
}

export function markIdsAsLost({ history }: Firing): void {
  addSignalId(history!, lostIdsMark)
}

/** Whether only the archive can tell if an earlier generation or run has had a request. */
export function hasLostRequestIds(firing: Firing): boolean {
  return hasSignal(firing, lostIdsMark)
}
