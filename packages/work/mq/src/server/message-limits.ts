/** The shared limits on messages that each take memory: half, delayed and failed ones. */
import type { SharedLimit } from './shares.ts'
import type { Store } from './store.ts'

/** Every snapshot copies the table of delayed messages, so a high limit is not doubled. */
const maxDelayedReserve = 2_000_000

/** Its owners are those of `ownerOfHalf`. */
export function halfLimitOf({ state, limits }: Store): SharedLimit {
  return {
    limit: limits.maxHalves,
    total: state.halves.size,
    unit: 'half messages',
    setting: '--mq.max-halves',
    describeOwner: (owner) => owner,
    describeRemedy: () => 'decide them with `settee mq halves` and `settee mq end-halves`',
  }
}

export function delayedLimitOf({ state, limits }: Store): SharedLimit {
  return {
    limit: limits.maxDelayed,
    reserve: Math.min(limits.maxDelayed, maxDelayedReserve),
    total: state.delayed.size,
    unit: 'delayed messages',
    setting: '--mq.max-delayed',
    describeOwner: (topic) => `topic "${topic}"`,
    describeRemedy: () => 'recall those that are obsolete',
  }
}

/** Its owners are subscriptions, written as `TOPIC GROUP`. */
export function taskLimitOf({ state, limits }: Store): SharedLimit {
  return {
    limit: limits.maxTotalTasks,
    total: state.taskCount,
    unit: 'pending messages',
    setting: '--mq.max-pending-total',
    describeOwner: (owner) => `the subscription "${owner}"`,
    describeRemedy: (owner) => `redrive or discard what \`settee mq dead-letters ${owner}\` lists`,
  }
}
