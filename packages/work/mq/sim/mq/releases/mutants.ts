/** Deliberate bugs in the release of retired groups. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['mq', 'rocketmq'], {
  'other-protocol-is-released': ['server/broker', "onUse(subscription, 'other')", 'onUse(subscription)', { breaks: 'only retired groups' }],
  'short-visit-is-missed': ['server/leftovers/idle-groups', 'this.#marks.delete(subscription)', '', { breaks: 'only retired groups' }],
  'idle-time-ends-with-restart': ['server/leftovers/idle-groups', 'this.#marks.set(one, { sinceMs, delivered: totals.delivered })', '', { breaks: 'retired groups stop no producer' }],
  'release-does-not-help': ['server/leftovers/release-plan', 'if (!suffice(candidates)) return []', '', { breaks: 'only to accept a send' }],
  'report-follows-release': ['server/leftovers/release-reports', '[own, ...changes] })', 'changes })\n    void this.#store.durable().then(() => this.#store.setAttribute(own.id, own.name, own.value))', { breaks: 'an incident counts them' }],
  'release-frees-whole-topic': ['core/backlog', 'const cursor = firstHeldOf(topic)\n', 'const cursor = firstHeldOf(topic)\n  if (topic.subscriptions.values().some((one) => one.heldFrom > topic.end)) return []\n', { breaks: 'no other loss' }],
})
