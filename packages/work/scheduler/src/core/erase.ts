/** Erases users' data from an ended durable firing, and remembers that for the archives. */
import { list, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import { lengthOfEntries } from '../protocol/durable.ts'
import { largeSignals, largeText } from '../histories/protocol/fields.ts'
import { splitCallName } from './call-ids.ts'
import { replaceInEnded } from './ended-lists.ts'
import { isWorkflow, historyStateOf } from '../histories/core/history.ts'
import { isOver } from './history.ts'
import type { Firing, State } from './state.ts'

/** The payload of an erased firing. No encoded value looks like it. @format */
const erasedPayload = 'erased'
/** A node that was away for more erasures than this does not learn of the oldest ones. */
const maxErasures = 100_000

const remains = struct({
  entries: list(largeText),
  signals: largeSignals,
  summary: largeText,
  result: largeText,
})

/** What is kept of a firing's texts. The scheduler cannot parse them, so the command has them. */
export type Remains = ValueOf<typeof remains>

/**
 * `name` is a `callName`, and `firing` the id of the firing that has it in memory, or 0. `endedAt` is
 * the latest end that the erasure must cover.
 */
export const eraseFields = struct({ name: text, firing: uint, endedAt: uint, remains })

/** @returns 0 if the firing is open, or is not the expected one. */
export function erase(state: State, content: ValueOf<typeof eraseFields>): number {
  const { name } = content
  const firing = state.durables.get(name)
  if ((firing?.id ?? 0) !== content.firing || state.firings.has(content.firing)) return 0
  if (state.stubs.find(name) !== undefined) return 0
  if (firing !== undefined) replaceInEnded(state, firing, copyErased(firing, content.remains))
  const { job: family, key } = splitCallName(name)
  state.reports.erase(family, key)
  const at = Math.max(state.at, content.endedAt)
  const { erasures } = historyStateOf(state)
  erasures.delete(name)
  erasures.set(name, at)
  if (erasures.size > maxErasures) erasures.delete(erasures.keys().next().value!)
  state.notify('onDurableErased', { subject: name, at })
  return 1
}

export function copyErased(firing: Firing, { entries, signals, summary, result }: Remains): Firing {
  const history = {
    ...firing.history!,
    entries,
    signals,
    entriesLength: lengthOfEntries(entries),
    signalsLength: lengthOfEntries(signals.map((signal) => signal.text)),
    problemJson: '',
    ...(isWorkflow(firing) && { summary, result, isTrimmed: false, inputHash: 0, sizeBytes: 0 }),
  }
  // An evicted history's rows are removed once no firing refers to them.
  delete history.rows
  const copy: Firing = { ...firing, payload: erasedPayload, trace: '', history }
  // Without its problem, work that had ended before it was dismissed would look terminated.
  if (isWorkflow(firing) && isOver(firing)) copy.stop = ''
  copy.runs = firing.runs.map((run) => ({
    ...run,
    firing: copy,
    reason: '',
    attempts: run.attempts.map((attempt) => ({ ...attempt, reason: '' })),
  }))
  return copy
}

export function isErased({ payload, history }: Pick<Firing, 'payload' | 'history'>): boolean {
  return history !== undefined && payload === erasedPayload
}
