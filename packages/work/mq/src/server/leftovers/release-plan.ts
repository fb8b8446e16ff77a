/** Chooses the retired groups whose release lets a topic accept messages again. */
import { backlogBytesOf } from '../../core/backlog.ts'
import type { Subscription } from '../../core/subscription.ts'
import type { Topic } from '../../core/topic.ts'

export interface ReleaseStep {
  readonly subscription: Subscription
  /** True for the group's retries and dead letters, false for its unread messages. */
  readonly isTasks: boolean
}

/** Each check measures the backlog again. */
const maxSinglyChecked = 64

/**
 * Returns no steps if even all of them would not be enough, as when a live group is as far behind.
 * @param retired in the order in which they should be released.
 * @param isEnough gets the backlogs that would change, in bytes.
 */
export function planRelease(
  retired: readonly Subscription[],
  firstSegment: number,
  isEnough: (backlogs: ReadonlyMap<Topic, number>) => boolean,
): ReleaseStep[] {
  const suffice = (steps: readonly ReleaseStep[]): boolean => {
    const without = { unread: new Set<Subscription>(), tasks: new Set<Subscription>() }
    for (const step of steps) without[step.isTasks ? 'tasks' : 'unread'].add(step.subscription)
    const topics = new Set(steps.map(({ subscription }) => subscription.topic)).values()
    return isEnough(new Map(topics.map((one) => [one, backlogBytesOf(one, firstSegment, without)])))
  }
  const candidates = [
    ...retired
      .filter(({ cursor, heldFrom, topic }) => Math.max(cursor, heldFrom) < topic.end)
      .map((subscription) => ({ subscription, isTasks: false })),
    ...retired
      .filter(({ leases }) => leases.size > 0)
      .map((subscription) => ({ subscription, isTasks: true })),
  ]
  if (!suffice(candidates)) return []
  let [low, high] = [0, candidates.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (suffice(candidates.slice(0, middle))) high = middle
    else low = middle + 1
  }
  let steps = candidates.slice(0, high)
  // Spare the topics in which a release gains nothing that is needed.
  for (const topic of new Set(steps.map(({ subscription }) => subscription.topic))) {
    const others = steps.filter(({ subscription }) => subscription.topic !== topic)
    if (suffice(others)) steps = others
  }
  // Then spare single groups, and their tasks first. Ending tasks also skips unread messages.
  for (const step of steps.length <= maxSinglyChecked ? steps.toReversed() : []) {
    const others = steps.filter((one) => one !== step)
    const isBound = others.some((one) => one.isTasks && one.subscription === step.subscription)
    if (!isBound && suffice(others)) steps = others
  }
  return steps
}
