/**
 * Admin handlers for subscriptions. Each validates the whole request before it changes anything.
 */
import type { ApiHandlers } from '@settee/boot/internal'
import { differenceOf, type KeyChange } from '@settee/boot/internal/api'
import { several } from '@settee/kit/internal'
import type { mqApi, Terms } from '../api.ts'
import { isSameSelection } from '../core/selection.ts'
import { checkPolicy, defaultPolicy, type Policy, type Subscription } from '../core/subscription.ts'
import { mqError } from '../errors.ts'
import { checkText } from '../protocol/message.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import { onDeadLetterOf, setOnDeadLetter } from '../server/group-rules.ts'
import { hasRoomForGroups } from '../server/leftovers/name-limits.ts'
import { showTarget, type QueueMonitor } from './queue-monitor.ts'

type Handlers = ApiHandlers<typeof mqApi.methods>

interface Plan {
  readonly group: string
  /** The terms that revert the plan; undefined if none can. */
  readonly formerTerms: Partial<Terms> | undefined
  readonly changes: readonly KeyChange[]
  carryOut(): Promise<void>
}

export function subscriptionHandlers(
  broker: Broker,
  monitor: QueueMonitor,
): Pick<Handlers, 'subscribe' | 'unsubscribe' | 'declare'> {
  const { state, store } = broker
  return {
    async subscribe({ topic, group, ...terms }, { describe }) {
      const plan = planOf(broker, topic, group, terms)
      await plan.carryOut()
      const updatedSubscription = broker.subscriptionOf(topic, group)
      const former = plan.changes.length > 0 && plan.formerTerms
      describe({
        message: `subscribed group "${group}" to ${nameTopic(topic)}`,
        ...differenceOf(plan.changes),
        ...(former && { undo: { method: 'subscribe', request: { topic, group, ...former } } }),
      })
      return monitor.groupOf(updatedSubscription)
    },
    async unsubscribe({ topic, group }, { describe }) {
      const subscription = broker.subscriptionOf(topic, group)
      checkHasNoConsumer(broker, subscription)
      const { lag, leases } = subscription
      const deadCount = leases.dead.size
      await broker.admin.unsubscribe(topic, group)
      describe({
        message: `unsubscribed group "${group}" from ${nameTopic(topic)}`,
        before: `${lag} unfinished, ${several(deadCount, 'dead letter')}`,
      })
      return { count: lag + deadCount }
    },
    async declare({ topic, values, ifVersion, dryRun }, { describe }) {
      checkText('topic', topic)
      const version = state.topics.get(topic)?.version ?? 0
      if (ifVersion !== undefined && ifVersion !== version) {
        throw refusalError(
          `${nameTopic(topic)} is now at version ${version}, not ${ifVersion}; review its current state and try again`,
        )
      }
      const plans = Object.entries(values.groups).map((one) => planOf(broker, topic, ...one))
      const { maxSubscriptions } = store.limits
      const newGroups = Object.keys(values.groups).filter(
        (one) => !state.subscriptionOf(topic, one),
      )
      if (!hasRoomForGroups(broker, newGroups)) {
        throw refusalError(`the queue would exceed its limit of ${maxSubscriptions} subscriptions`)
      }
      const changes = plans.flatMap((plan) => plan.changes)
      if (!state.topics.has(topic)) changes.unshift({ key: 'topic', before: null, after: topic })
      if (dryRun) return { version, changes }
      const declaredTopic = broker.openTopic(topic)
      await Promise.all([...plans.map((plan) => plan.carryOut()), store.durable()])
      const groups = Object.fromEntries(plans.map((plan) => [plan.group, plan.formerTerms]))
      const isRevertible =
        plans.some((plan) => plan.changes.length > 0) && plans.every((plan) => plan.formerTerms)
      describe({
        message: `declared ${nameTopic(topic)}`,
        ...differenceOf(changes),
        ...(isRevertible && {
          undo: { method: 'declare', request: { topic, values: { groups } } },
        }),
      })
      return { version: declaredTopic.version, changes }
    },
  }
}

function planOf(broker: Broker, topic: string, group: string, terms: Terms): Plan {
  const subscription = broker.state.subscriptionOf(topic, group)
  const before = subscription?.policy
  const { startsAtEnd, onDeadLetter, ...policyChanges } = terms
  const policy = { ...(before ?? defaultPolicy), ...(policyChanges as Partial<Policy>) }
  if (policyChanges.tags !== undefined) delete policy.filters
  if (policyChanges.tags?.includes('*')) policy.tags = []
  if (policyChanges.target === 'none') policy.target = ''
  checkText('group', group)
  for (const tag of policy.tags) if (!before?.tags.includes(tag)) checkText('tag', tag)
  checkPolicy(policy)
  const changedFields = (Object.keys(defaultPolicy) as (keyof Policy)[]).filter(
    (name) => before === undefined || formatValue(before[name]) !== formatValue(policy[name]),
  )
  if (before?.filters !== policy.filters) changedFields.push('filters')
  if (subscription !== undefined) refuseTagConflict(broker, subscription, policy)
  const formatField = (one: Policy, name: keyof Policy): string =>
    name === 'target' ? showTarget(one.target || 'none') : formatValue(one[name])
  const changes: KeyChange[] = changedFields.map((name) => ({
    key: `${group}.${name}`,
    before: before === undefined ? null : formatField(before, name),
    after: formatField(policy, name),
  }))
  const formerRule = subscription && onDeadLetterOf(broker.store, subscription)
  const isRuleChanged = onDeadLetter !== undefined && onDeadLetter !== formerRule
  if (isRuleChanged && policy.target === '')
    throw refusalError(`group "${group}" has no target, so set onDeadLetter in its consume() call`)
  if (isRuleChanged)
    changes.push({ key: `${group}.onDeadLetter`, before: formerRule ?? null, after: onDeadLetter })
  return {
    group,
    formerTerms: findFormerTerms(before, policy, isRuleChanged ? formerRule : undefined),
    changes,
    carryOut() {
      if (subscription !== undefined) broker.newGroups.confirm(subscription)
      if (changedFields.length > 0)
        broker.appendSubscription(topic, group, policy, startsAtEnd ?? false)
      if (isRuleChanged)
        setOnDeadLetter(broker.store, broker.subscriptionOf(topic, group), onDeadLetter)
      return broker.store.durable()
    },
  }
}

/** A target may have secrets, so it is not recorded. Only a consumer can set a filter again. */
function findFormerTerms(
  before: Policy | undefined,
  policy: Policy,
  onDeadLetter: Terms['onDeadLetter'],
): Plan['formerTerms'] {
  if (before === undefined) return undefined
  const { target, tags, filters, ...rest } = before
  if (target !== policy.target || filters !== policy.filters) return undefined
  return { ...(!filters && { tags }), ...rest, ...(onDeadLetter && { onDeadLetter }) }
}

function refuseTagConflict(broker: Broker, subscription: Subscription, policy: Policy): void {
  const { group, policy: before } = subscription
  if (before.target !== '' || isSameSelection(before, policy)) return
  const consumer = broker.findTagConflict(subscription, policy.tags)
  if (consumer === undefined) return
  throw refusalError(
    `consumer ${consumer} of group "${group}" is running and would miss messages; change the tags or the filter in its consume() call instead`,
  )
}

/** Formats a policy value. `|` is a safe separator, because no tag can contain it. */
function formatValue(value: Policy[keyof Policy] = 'none'): string {
  return typeof value === 'object' ? value.toSorted().join(' | ') || '*' : String(value)
}

/** A consumer would create the group again, and get every retained message a second time. */
function checkHasNoConsumer(broker: Broker, subscription: Subscription): void {
  const consumer = subscription.policy.target === '' ? broker.findRunning(subscription) : undefined
  if (consumer === undefined) return
  throw refusalError(
    `the consumer "${consumer}" is running, and would subscribe again and receive finished messages again; stop the group's consumers first`,
  )
}

function refusalError(message: string): Error {
  return mqError('SETTEE_MQ_REFUSED', message)
}
