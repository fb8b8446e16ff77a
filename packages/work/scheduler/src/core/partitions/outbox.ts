/** Stores the messages to workflows that may be in other partitions; see messages.ts. */
import { measureBytes } from '../../histories/protocol/fields.ts'
import { callName } from '../call-ids.ts'
import { historyStateOf } from '../../histories/core/history.ts'
import type { State } from '../state.ts'
import type { Envelope } from './commands.ts'

export function send(state: State, content: Omit<Envelope, 'sequence' | 'sentAt'>): void {
  addToOutbox(state, { sequence: ++state.partition!.lastSequence, sentAt: state.at, ...content })
}

/** The outbox counts towards the limit for histories. */
export function addToOutbox(state: State, envelope: Envelope): void {
  const { outbox, queues } = state.partition!
  const name = callName(envelope.target.job, envelope.target.id)
  outbox.set(envelope.sequence, envelope)
  queues.set(name, (queues.get(name) ?? new Set()).add(envelope))
  historyStateOf(state).sizeBytes += measureBytes(envelope)
  state.notify('onMessage', name)
}

export function takeFromOutbox(state: State, sequence: number): Envelope | undefined {
  const { outbox, queues } = state.partition!
  const envelope = outbox.get(sequence)
  if (envelope === undefined) return undefined
  const name = callName(envelope.target.job, envelope.target.id)
  outbox.delete(sequence)
  queues.get(name)!.delete(envelope)
  if (queues.get(name)!.size === 0) queues.delete(name)
  historyStateOf(state).sizeBytes -= measureBytes(envelope)
  return envelope
}
