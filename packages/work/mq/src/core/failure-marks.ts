/**
 * Which dead letters still need a call of their consumer's `onFailure`. The record that makes a
 * message a dead letter also marks it, so no crash can come between the two.
 */
import { failureMarkPrefix, onFailureName } from './attributes.ts'
import type { QueueState } from './state.ts'
import type { Subscription } from './subscription.ts'

export function markFailure(state: QueueState, { id }: Subscription, offset: number): void {
  if (state.attributes.get(id, onFailureName) !== undefined)
    state.applyAttribute({ id, name: failureMarkPrefix + offset, value: '0' })
}

/** Call this when a dead letter may have ended. */
export function unmarkIfEnded(state: QueueState, subscription: Subscription, offset: number): void {
  const { id, leases, notices } = subscription
  if (notices.size > 0 && !leases.dead.has(offset))
    state.applyAttribute({ id, name: failureMarkPrefix + offset, value: '' })
}
