/** Keeps what other firings send to an evicted one, because `apply` cannot read its row. */
import { historyStateOf, sizeOfSignal } from '../../histories/core/history.ts'
import type { State, Stub } from '../state.ts'
import type { Delivery } from './stubs.ts'

export function addToInbox(state: State, stub: Pick<Stub, 'job' | 'id'>, one: Delivery): void {
  const { inboxes } = state.stubs
  if (!inboxes.has(stub.id)) inboxes.set(stub.id, { job: stub.job, deliveries: [] })
  inboxes.get(stub.id)!.deliveries.push(one)
  historyStateOf(state).sizeBytes += sizeOf(one)
  state.notify('onStub', stub.job, stub.id)
}

export function takeInbox(state: State, id: number): readonly Delivery[] {
  const deliveries = state.stubs.inboxes.get(id)?.deliveries ?? []
  state.stubs.inboxes.delete(id)
  for (const one of deliveries) historyStateOf(state).sizeBytes -= sizeOf(one)
  return deliveries
}

function sizeOf(one: Delivery): number {
  return sizeOfSignal(one.kind === 'reply' ? one.text : one.signal.text)
}
