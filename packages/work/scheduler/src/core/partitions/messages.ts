/**
 * Applies the messages between workflows of different partitions. Each takes effect once, however
 * long a partition is away, because the receiver keeps a receipt until the sender has settled.
 *
 *     sender:     effect ─► outbox ──── deliver, repeated ────► settle
 *     receiver:                      └─► receive, with a receipt ┘   └─ asked ─► forget
 */
import { encodeReply, type Reply } from '../../histories/protocol/history.ts'
import { callName } from '../call-ids.ts'
import type { Content } from '../commands.ts'
import { adjustCount } from '../lanes.ts'
import { replyToSignal, postSignal, storeReply } from '../../histories/core/signals.ts'
import { applyStart, startForSignal, startsTarget } from '../../histories/core/restarts.ts'
import type { State } from '../state.ts'
import type { Envelope } from './commands.ts'
import { keepLateReply } from './late-replies.ts'
import { takeFromOutbox } from './outbox.ts'
import { mayCreate } from './ownership.ts'
import type { PartitionState } from './state.ts'

/** Which messages the partition `from` has settled. It stays true, whoever passes it on. */
export type Settled = Content<'forget'>

/** Returns 0, and changes nothing, if the target belongs elsewhere or must be woken first. */
export function receive(state: State, { from, envelopes, shortage }: Content<'receive'>): number {
  const { job, id } = envelopes[0]!.target
  const name = callName(job, id)
  if (!mayCreate(state, job, id) || state.stubs.find(name) !== undefined) return 0
  const partition = state.partition!
  const inbox = partition.inboxOf(from)
  for (const envelope of envelopes) {
    if (inbox.receipts.has(envelope.sequence) || inbox.isSettled(envelope.sequence)) continue
    inbox.receipts.set(envelope.sequence, { name, reply: apply(state, name, envelope, shortage) })
    adjustCount(partition.receiptCounts, name, 1)
  }
  return 1
}

function apply(
  state: State,
  name: string,
  envelope: Envelope,
  shortage: string,
): Reply | undefined {
  const { target, sender, tag, message } = envelope
  if (message.kind === 'signal') {
    if (shortage !== '' && startsTarget(state, target, message.signal.text))
      return { tag, kind: 'full', result: shortage }
    const text = startForSignal(state, target, message.signal.text)
    const signal = text === message.signal.text ? message.signal : { ...message.signal, text }
    return replyToSignal(tag, target.id, postSignal(state, name, signal))
  }
  if (message.kind === 'reply') {
    storeOrKeep(state, name, message.text)
    return undefined
  }
  return applyStart(state, sender, { ...message, ...target, tag }, shortage)
}

function storeOrKeep(state: State, name: string, reply: string): void {
  if (!storeReply(state, name, reply)) keepLateReply(state, name, reply)
}

export function settle(state: State, { sequence, reply }: Content<'settle'>): number {
  const envelope = takeFromOutbox(state, sequence)
  if (envelope === undefined) return 0
  const { job, id } = envelope.sender
  if (reply !== undefined && reply.tag !== '')
    storeOrKeep(state, callName(job, id), encodeReply(reply))
  return 1
}

export function listSettled({ inboxes }: PartitionState): Settled[] {
  return Array.from(inboxes, ([from, { settledUpTo, unsettled }]) => ({
    from,
    settledUpTo,
    unsettled: [...unsettled],
  }))
}

/** Whether {@link forget} would change anything. */
export function isNews({ inboxes }: PartitionState, settled: Settled): boolean {
  const { from, settledUpTo, unsettled } = settled
  const inbox = inboxes.get(from)
  if (settledUpTo > (inbox?.settledUpTo ?? 0)) return true
  const open = new Set(unsettled)
  return inbox?.unsettled.values().some((one) => one <= settledUpTo && !open.has(one)) === true
}

export function skip({ partition }: State, { lastSequence }: Content<'skip'>): number {
  partition!.lastSequence = Math.max(partition!.lastSequence, lastSequence)
  return 1
}

export function forget(state: State, { from, settledUpTo, unsettled }: Content<'forget'>): number {
  const partition = state.partition!
  const inbox = partition.inboxOf(from)
  // The answer of a replaced leader may be older than an earlier one.
  const isOpen = (sequence: number): boolean => !inbox.isSettled(sequence)
  const later = [...inbox.unsettled].filter((sequence) => sequence > settledUpTo)
  inbox.unsettled = new Set([...unsettled.filter(isOpen), ...later])
  inbox.settledUpTo = Math.max(inbox.settledUpTo, settledUpTo)
  for (const [sequence, { name }] of inbox.receipts) {
    if (isOpen(sequence)) continue
    inbox.receipts.delete(sequence)
    adjustCount(partition.receiptCounts, name, -1)
  }
  return 1
}
