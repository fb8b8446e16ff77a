/** Stores signals and replies in workflow histories. */
import { encodeReply, type Reply } from '../protocol/history.ts'
import { callName } from '../../core/call-ids.ts'
import type { Content } from '../../core/commands.ts'
import { addToInbox } from '../../core/eviction/inbox.ts'
import type { Delivery } from '../../core/eviction/stubs.ts'
import { fire, updateHistory } from '../../core/firings.ts'
import type { HistoryResult } from './commands.ts'
import type { SignalContent } from './signal-content.ts'
import { isWorkflow, overheadBytes, signalCountOf, sizeOfSignal } from './history.ts'
import type { WorkflowFiring } from './history.ts'
import { addSignalId, extend, hasSignal, isOver } from '../../core/history.ts'
import type { Address } from '../../core/partitions/commands.ts'
import { send } from '../../core/partitions/outbox.ts'
import { mustSend } from '../../core/partitions/ownership.ts'
import { consumeText, resolveText } from './staging.ts'
import type { Firing, State } from '../../core/state.ts'

/** Whether the firing is open and its work has not ended. */
export function isInProgress({ firings }: State, firing: Firing): boolean {
  return firings.has(firing.id) && !isOver(firing)
}

/** Whether the firing was cancelled before its work ended. */
export function isTerminated(firing: Firing): boolean {
  return firing.stop !== '' && firing.phase !== 'succeeded' && !isOver(firing)
}

/** Returns what {@link postSignal} would do. `name` is the `callName` of the firing. */
export function judgeSignal(state: State, name: string, signal: SignalContent): HistoryResult {
  const firing = state.durables.get(name)
  if (firing === undefined && state.stubs.find(name) !== undefined) return 'evicted'
  if (!isWorkflow(firing)) return state.recentCalls.find(name) === undefined ? 'missing' : 'closed'
  if (hasSignal(firing, signal.signalId)) return 'duplicate'
  // A firing that is being cancelled would never see the signal.
  if (!isInProgress(state, firing) || firing.stop !== '') return 'closed'
  const { history } = firing
  const factor = signal.isAction ? 2 : 1
  const isFull =
    signalCountOf(history) - history.seen >= factor * signal.limits.maxUnseen ||
    history.signalsLength >= factor * signal.limits.maxLength
  return isFull ? 'full' : 'stored'
}

export function postSignal(
  state: State,
  name: string,
  signal: SignalContent,
  at = state.at,
): HistoryResult {
  const result = judgeSignal(state, name, signal)
  if (result !== 'stored') return result
  const firing = state.durables.get(name) as WorkflowFiring
  addSignalId(firing.history, signal.signalId)
  addSignal(state, firing, signal.text, at)
  return result
}

/** Applies the effect `signal`. If the target is evicted, it and the reply wait for the wake. */
export function sendSignal(
  state: State,
  name: string,
  delivery: Extract<Delivery, { kind: 'signal' }>,
): void {
  const posted = postSignal(state, name, delivery.signal, delivery.at)
  if (posted === 'evicted') return addToInbox(state, state.stubs.find(name)!, delivery)
  const reply = replyToSignal(delivery.tag, name.slice(name.indexOf('@/') + 2), posted)
  if (reply.tag !== '') storeReply(state, delivery.sender, encodeReply(reply))
}

/** @param posted the result of {@link postSignal}, for a firing that is in memory. */
export function replyToSignal(tag: string, id: string, posted: HistoryResult): Reply {
  const kind = posted === 'stored' || posted === 'duplicate' ? 'done' : (posted as Reply['kind'])
  const result = kind === 'full' ? `the signals of "${id}" have reached their limit` : ''
  return { tag, kind, result }
}

/** Returns false if the work of the firing with this `callName` has ended. */
export function storeReply(state: State, name: string, text: string): boolean {
  const firing = state.durables.get(name)
  const stub = firing === undefined ? state.stubs.find(name) : undefined
  if (stub !== undefined) addToInbox(state, stub, { kind: 'reply', at: state.at, text })
  else if (isWorkflow(firing) && isInProgress(state, firing)) addSignal(state, firing, text)
  else return false
  return true
}

export function addressOf({ job, key }: Firing): Address {
  return { job: job.name, id: key }
}

/** Applies the signal of a client, whose text may be staged. */
export function post(state: State, { job, key, signal }: Content<'post'>): HistoryResult {
  const name = callName(job, key)
  const text = resolveText(state, job, signal.text)
  if (text === undefined) {
    const result = judgeSignal(state, name, signal)
    return result === 'stored' ? 'unstaged' : result
  }
  const result = postSignal(state, name, { ...signal, text })
  if (result === 'stored' || result === 'duplicate') consumeText(state, job, signal.text)
  return result
}

/** Stores a signal regardless of any limit, and wakes the firing. */
export function addSignal(state: State, firing: WorkflowFiring, text: string, at = state.at): void {
  const { signals, signalsLength, sizeBytes, wakeAt } = firing.history
  updateHistory(state, firing, {
    signals: extend(signals, [{ at, text }]),
    signalsLength: signalsLength + text.length + overheadBytes.signal,
    sizeBytes: sizeBytes + sizeOfSignal(text),
  })
  if (firing.phase === 'dead' || (firing.phase === 'deferred' && wakeAt > 0))
    fire(state, firing, true)
  state.notify('onSignal', firing)
}

export function addReply(state: State, firing: WorkflowFiring, reply: Reply): void {
  if (reply.tag !== '') addSignal(state, firing, encodeReply(reply))
}

/**
 * Tells the current generation of the parent that a child has ended, unless it was told before. If
 * the parent has ended, the child keeps its tag, because the parent may be reopened.
 */
export function replyToParent(state: State, child: WorkflowFiring): void {
  const { replyTag: tag, parent: link, result } = child.history
  if (tag === '') return
  const reply: Reply = isTerminated(child)
    ? { tag, kind: 'terminated', result: '' }
    : { tag, kind: 'ended', result }
  const [target, text] = [link!, encodeReply(reply)]
  if (mustSend(state, target.job, target.id))
    send(state, { target, sender: addressOf(child), tag: '', message: { kind: 'reply', text } })
  else if (!storeReply(state, callName(target.job, target.id), text)) return
  child.history.replyTag = ''
}

/** Gives a reopened firing the replies of the children that ended while it was closed. */
export function collectReplies(state: State, parent: WorkflowFiring): void {
  const isOwing = (one: Firing): one is WorkflowFiring =>
    isWorkflow(one) && one.history.replyTag !== '' && one.history.parent!.id === parent.key
  const children = [[...state.blocked].filter(isOver), ...state.ended.values()]
    .flatMap((firings) => firings.filter(isOwing))
    .sort((one, other) => one.id - other.id)
  for (const child of children) replyToParent(state, child)
}

/** Runs after each command, so that no transition of one firing is nested in that of another. */
export function replyToParents(state: State): void {
  const children = state.histories?.endedChildren
  if (children === undefined || children.length === 0) return
  for (const child of children.splice(0)) replyToParent(state, child as WorkflowFiring)
}
