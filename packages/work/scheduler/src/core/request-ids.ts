/** Finds requests in a history; see protocol/requests.ts. */
import { keyOfAnswer, keyOfRequest } from '../protocol/requests.ts'
import { addSignalId, hasSignal } from './history.ts'
import type { Firing } from './state.ts'

interface RequestIndex {
  entryCount: number
  signalCount: number
  /** The answer to each request, or an empty text. */
  readonly answers: Map<string, string>
}

/** A signal id that stands for those of earlier generations, and is forgotten when they would be. @format */
const lostIdsMark = '\0lost'
/** Only a history in which a request is looked up gets an index. */
const indexes = new WeakMap<Firing, RequestIndex>()

/**
 * Returns the answer, an empty text if there is none yet, or undefined if the history does not have
 * the request or is not loaded.
 */
export function findAnswer(firing: Firing, key: string): string | undefined {
  const { entries, signals } = firing.memory!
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

/** For a firing that is reopened from the archive, which has no signal ids. */
export function restoreRequestIds({ memory }: Firing): void {
  const keys = memory!.signals.flatMap(({ text }) => keyOfRequest(text) ?? [])
  if (memory!.generation! > 0) addSignalId(memory!, lostIdsMark)
  for (const key of keys) addSignalId(memory!, key)
}

/** Whether only the archive can tell if an earlier generation has had a request. */
export function hasLostRequestIds(firing: Firing): boolean {
  return firing.cause === 'person' && hasSignal(firing, lostIdsMark)
}
