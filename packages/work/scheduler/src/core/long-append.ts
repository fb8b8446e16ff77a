/** Applies a checkpoint of a long history, with its effects. */
import { marksEnd, lengthOfEntries, type StoredSignal } from '../protocol/durable.ts'
import { callName } from './call-ids.ts'
import type { Content } from './commands.ts'
import { endFiringIfDone, updateHistory } from './firings.ts'
import type { DecidedEffect } from './long-commands.ts'
import type { SignalLimits } from './signal-content.ts'
import { entryCountOf, hasUnseenSignal, isLong, keptSignalIds } from './long-history.ts'
import { signalCountOf, signalsFrom, sizeOfEntries } from './long-history.ts'
import type { LongFiring, LongHistory } from './long-history.ts'
import { addReply, addressOf, replyToParent, sendSignal } from './long-signals.ts'
import { isIdFree, openChild, openLong } from './long-starts.ts'
import { extend, isOver } from './history.ts'
import type { Message } from './partitions/commands.ts'
import { send } from './partitions/outbox.ts'
import { mustSend } from './partitions/ownership.ts'
import { reportEnd } from './report-sources.ts'
import { takeStaged } from './staging.ts'
import type { ShardRun, State } from './state.ts'

type EffectOf<Kind> = Extract<DecidedEffect, { kind: Kind }>

/** @param run undefined if the attempt no longer owns it. */
export function append(
  state: State,
  run: ShardRun | undefined,
  content: Content<'append'>,
): number {
  const { from, entries, effects } = content
  const last = effects.at(-1)
  const next = last?.kind === 'continue' ? last : undefined
  const carried = next === undefined ? [] : takeStaged(state, next.stageKey)
  const firing = run?.firing
  if (!isLong(firing)) return 0
  const { memory } = firing
  const storedCount = entryCountOf(memory) - from
  if (storedCount < 0 || carried.length !== (next?.carriedCount ?? 0)) {
    // If the attempt now succeeds, the firing must neither end nor wait.
    updateHistory(state, firing, { wakeAt: 1 })
    return 0
  }
  // A delayed repeat must not undo a later checkpoint.
  if (storedCount > entries.length) return 1
  if (storedCount < entries.length) {
    // After an unconfirmed append, a worker may send the same one with more entries and effects.
    const appliedCount = storedCount > 0 && from === memory.lastFrom ? memory.lastEffectCount : 0
    addEntries(state, firing, entries.slice(storedCount))
    memory.lastFrom = from
    memory.lastEffectCount = effects.length
    for (const effect of effects.slice(appliedCount))
      applyEffect(state, firing, effect, content.limits)
  }
  storeProgress(state, firing, content)
  if (next === undefined) return 1
  if (firing.stop === '') continueAsNew(state, run!, next, carried)
  else updateHistory(state, firing, { wakeAt: 1 })
  return 1
}

function addEntries(state: State, firing: LongFiring, newEntries: readonly string[]): void {
  const { entries, entriesLength, sizeBytes } = firing.memory
  updateHistory(state, firing, {
    entries: extend(entries, newEntries),
    entriesLength: entriesLength + lengthOfEntries(newEntries),
    sizeBytes: sizeBytes + sizeOfEntries(newEntries),
  })
}

function storeProgress(state: State, firing: LongFiring, content: Content<'append'>): void {
  const { memory } = firing
  const { wakeAt, trouble, summary = memory.summary, result = memory.result } = content
  const seen = Math.min(content.seen, signalCountOf(memory))
  updateHistory(state, firing, { seen, wakeAt, trouble, summary, result })
  // The work has not ended while a signal is unseen.
  if (marksEnd({ trouble }) && hasUnseenSignal(memory))
    updateHistory(state, firing, { wakeAt: 1, trouble: '' })
  if (isOver(firing)) replyToParent(state, firing)
}

function applyEffect(
  state: State,
  firing: LongFiring,
  effect: DecidedEffect,
  limits: SignalLimits,
): void {
  if (effect.kind === 'refuse') addReply(state, firing, effect.reply)
  else if (effect.kind === 'start') startChild(state, firing, effect)
  else if (effect.kind === 'signal') {
    const { job, id, tag, signalId, text, isAction } = effect
    const signal = { signalId, text, isAction, limits }
    if (mustSend(state, job, id))
      return sendEffect(state, firing, effect, { kind: 'signal', signal })
    const sender = callName(firing.job.name, firing.key)
    sendSignal(state, callName(job, id), { kind: 'signal', at: state.at, signal, sender, tag })
  }
}

function startChild(state: State, parent: LongFiring, effect: EffectOf<'start'>): void {
  const { tag, job, id: key, payload, trace, isDetached } = effect
  if (mustSend(state, job, key))
    return sendEffect(state, parent, effect, { kind: 'start', payload, trace, isDetached })
  if (!isIdFree(state, job, key, payload))
    return addReply(state, parent, { tag, kind: 'taken', result: '' })
  openChild(state, addressOf(parent), effect)
  if (isDetached) addReply(state, parent, { tag, kind: 'done', result: '' })
}

function sendEffect(
  state: State,
  firing: LongFiring,
  { job, id, tag }: EffectOf<'start' | 'signal'>,
  message: Message,
): void {
  send(state, { target: { job, id }, sender: addressOf(firing), tag, message })
}

function continueAsNew(
  state: State,
  run: ShardRun,
  { job, payload, carryFrom }: EffectOf<'continue'>,
  carried: readonly StoredSignal[],
): void {
  const firing = run.firing as LongFiring
  const { cause, key, trace, priority, memory } = firing
  const { generation, parent, replyTag, inputHash, signalIds } = memory
  const inherited: Partial<LongHistory> = {
    generation: generation + 1,
    parent,
    replyTag,
    inputHash,
    signals: carried.concat(signalsFrom(memory, carryFrom)),
    // The list moves to the new generation, and is rarely copied.
    signalIds: signalIds.length > 2 * keptSignalIds ? signalIds.slice(-keptSignalIds) : signalIds,
  }
  reportEnd(state, firing)
  // prettier-ignore
  updateHistory(state, firing, {
    isContinued: true, replyTag: '', signalIds: [], seen: signalCountOf(memory), wakeAt: 0, trouble: '',
  })
  Object.assign(run.attempts.at(-1)!, { endedAt: state.at, ending: 'succeeded' })
  run.stop = ''
  state.leases.settle(run, { kind: 'ack', afterMs: 0, reason: '' }, state.steadyMs, Infinity)
  state.notify('onRun', run)
  endFiringIfDone(state, firing)
  openLong(state, { job, cause, key, payload, trace, at: 0, priority }, inherited)
}
