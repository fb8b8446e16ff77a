/** Texts that are stored ahead of the command that consumes them. */
import type { StoredSignal } from '../../protocol/durable.ts'
import { parseMark, stagedRef } from '../../protocol/marked-text.ts'
import { callName } from '../../core/call-ids.ts'
import type { Content } from '../../core/commands.ts'
import { historyStateOf, sizeOfSignal } from './history.ts'
import type { State } from '../../core/state.ts'

/** Each workflow has its own stage ids. No job name starts with the prefix. */
export function stageKeyOf(job: string, stageId: string): string {
  return stagedRef(callName(job, stageId))
}

export function stage(
  state: State,
  { stageKey, from, items, expiresAt }: Content<'stage'>,
): number {
  // A request to stage can arrive after the rollback of its transaction.
  if (state.recentCalls.get(stageKey) !== undefined) return 0
  const histories = historyStateOf(state)
  if (from === 0) {
    takeStaged(state, stageKey)
    histories.staged.set(stageKey, { expiresAt, items: [], sizeBytes: 0 })
  }
  const staged = histories.staged.get(stageKey)
  if (staged?.items.length !== from) return 0
  for (const item of items) {
    const sizeBytes = sizeOfSignal(item.text)
    staged.items.push(item)
    staged.sizeBytes += sizeBytes
    histories.sizeBytes += sizeBytes
  }
  return 1
}

export function unstage(state: State, { stageKey }: Content<'unstage'>): number {
  if (state.recentCalls.get(stageKey) === undefined) state.recentCalls.set(stageKey, 0)
  return takeStaged(state, stageKey).length
}

/** Removes and returns the texts. */
export function takeStaged({ histories }: State, stageKey: string): readonly StoredSignal[] {
  const staged = histories?.staged.get(stageKey)
  if (staged === undefined) return []
  histories!.staged.delete(stageKey)
  histories!.sizeBytes -= staged.sizeBytes
  return staged.items
}

/** Returns the text itself, or the staged text to which it refers. Undefined if that is missing. */
export function resolveText({ histories }: State, job: string, text: string): string | undefined {
  const mark = parseMark(text)
  if (mark.kind !== 'staged') return text
  return histories?.staged.get(stageKeyOf(job, mark.stageId))?.items[0]?.text
}

/** Removes the staged text to which `text` refers, if it is a reference. */
export function consumeText(state: State, job: string, text: string): void {
  const mark = parseMark(text)
  if (mark.kind === 'staged') takeStaged(state, stageKeyOf(job, mark.stageId))
}
