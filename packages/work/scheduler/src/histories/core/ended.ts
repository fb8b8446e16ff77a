/**
 * What memory keeps of an ended workflow. The archive gets the whole firing.
 *
 *     continued            nothing, because the next generation has the id
 *     a large history      a trimmed copy, with the summary and the result
 *     a large result       stays until newer large results, of any job, exceed their budget
 */
import { callName } from '../../core/call-ids.ts'
import { payloadLengthOf } from '../../core/eviction/stored-rows.ts'
import { addToEnded, dropFromEnded, maxSmallResultLength } from '../../core/ended-lists.ts'
import { keptSignalIds, historyStateOf, type WorkflowFiring } from './history.ts'
import { lengthOf } from '../../core/history.ts'
import type { State } from '../../core/state.ts'

/** In characters. */
const maxUntrimmedLength = 2 ** 20
const largeResultBudget = 2 ** 26

export function retireWorkflow(state: State, firing: WorkflowFiring): void {
  const histories = historyStateOf(state)
  const { job, key, history } = firing
  const isLarge = payloadLengthOf(firing) + lengthOf(firing) > maxUntrimmedLength
  if (history.isContinued || isLarge) histories.omittedAt = state.at
  if (history.isContinued) return
  const name = callName(job.name, key)
  if (state.recentCalls.get(name) === undefined) state.recentCalls.set(name, firing.id)
  const kept = isLarge ? copyTrimmed(firing) : firing
  state.durables.set(name, kept)
  addToEnded(state, kept)
  if (history.replyTag !== '') histories.endedChildren.push(kept)
  if (history.result.length > maxSmallResultLength) addLargeResult(state, kept)
}

function copyTrimmed(firing: WorkflowFiring): WorkflowFiring {
  // prettier-ignore
  const history = {
    ...firing.history, entries: [], signals: [], entriesLength: 0, signalsLength: 0, seen: 0, sizeBytes: 0,
    signalIds: firing.history.signalIds.slice(-keptSignalIds), isTrimmed: true,
  }
  delete history.rows
  const copy = { ...firing, payload: '', history }
  copy.runs = firing.runs.map((run) => ({ ...run, firing: copy }))
  return copy
}

function addLargeResult(state: State, firing: WorkflowFiring): void {
  const { largeResults } = historyStateOf(state)
  largeResults.add(firing)
  let length = largeResults.values().reduce((sum, { history }) => sum + history!.result!.length, 0)
  for (const oldest of largeResults) {
    if (length <= largeResultBudget) return
    length -= oldest.history!.result!.length
    dropFromEnded(state, oldest)
    state.histories!.omittedAt = Math.max(state.histories!.omittedAt, oldest.endedAt)
  }
}
