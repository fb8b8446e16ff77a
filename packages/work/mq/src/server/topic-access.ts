/** Applies the access rules to topics and consumer groups, for every protocol that applications use. */
import { isSameService } from '@settee/bolt/internal'
import type { Access, AccessResources, Caller, SetteeError } from '@settee/kit/internal'
import type { QueueState } from '../core/state.ts'
import { leaseLost } from '../core/subscription.ts'
import { checkText, deadLetterTopicOf } from '../protocol/message.ts'

const deadLetterPrefix = deadLetterTopicOf('')

export type QueueAction = 'send' | 'consume' | 'consumeGroup'

/** What a client's imported account or address allows. The access rules apply in addition. */
export interface Grant {
  check(action: QueueAction, name: string): SetteeError | undefined
}

/** The rights of one client. */
export class TopicAccess {
  readonly caller: Caller | undefined
  readonly grant: Grant | undefined
  readonly #access: Access
  readonly #state: QueueState

  constructor(access: Access, state: QueueState, caller: Caller | undefined, grant?: Grant) {
    this.caller = caller
    this.grant = grant
    this.#access = access
    this.#state = state
  }

  /** @throws SETTEE_ACCESS_DENIED, SETTEE_MQ_BAD_OPTION. */
  require(action: 'send' | 'consume', topic: string): void {
    checkText('topic', topic)
    const denial = this.check(action, topic)
    if (denial !== undefined) throw denial
  }

  /** @throws SETTEE_ACCESS_DENIED. */
  requireGroup(group: string): void {
    const denial = this.checkGroup(group)
    if (denial !== undefined) throw denial
  }

  /** @throws SETTEE_ACCESS_DENIED, SETTEE_MQ_BAD_OPTION. */
  requireSubscription(topic: string, group: string): void {
    this.require('consume', topic)
    this.requireGroup(group)
  }

  checkGroup(group: string): SetteeError | undefined {
    return this.grant?.check('consumeGroup', group) ?? this.#checkGroupRules(group)
  }

  #checkGroupRules(group: string): SetteeError | undefined {
    return this.#access.permission('consumeGroup', group).check(this.caller)
  }

  check(action: 'send' | 'consume', topic: string): SetteeError | undefined {
    return this.grant?.check(action, topic) ?? this.checkRules(action, topic)
  }

  /**
   * `%DLQ%GROUP` holds messages of all topics of that group, so it also needs their rights. Consuming
   * it also needs the right to that group.
   */
  checkRules(action: 'send' | 'consume', topic: string): SetteeError | undefined {
    let denial = this.#access.permission(action, topic).check(this.caller)
    if (!topic.startsWith(deadLetterPrefix)) return denial
    const group = topic.slice(deadLetterPrefix.length)
    if (action === 'consume') denial ??= this.#checkGroupRules(group)
    for (const one of this.#state.subscriptions.values()) {
      if (one.group === group)
        denial ??= this.#access.permission(action, one.topic.name).check(this.caller)
    }
    return denial
  }

  /**
   * A consumer may always settle its own lease, so that a withdrawn right does not fail a running
   * handler. For another lease it needs the right, and must belong to the holder's service.
   * @throws SETTEE_ACCESS_DENIED, SETTEE_MQ_LEASE_LOST.
   */
  requireLease(consumer: string, topic: string, group: string, receipt: string): void {
    const holder = this.#state.subscriptionOf(topic, group)?.holderOf(receipt, true)?.consumer
    if (holder === undefined || holder === consumer) return
    this.requireSubscription(topic, group)
    if (!isSameService(holder, consumer)) throw leaseLost(topic, group)
  }
}

export function describeResources(broker: { readonly state: QueueState }): AccessResources {
  const listGroups = () => broker.state.subscriptions.values().map(({ group }) => group)
  return {
    listNames: {
      topics: () => [...broker.state.topics.keys(), ...listGroups().map(deadLetterTopicOf)],
      groups: listGroups,
    },
    check: (access, action, topic) =>
      (action === 'send' || action === 'consume') &&
      new TopicAccess(access, broker.state, undefined).check(action, topic),
  }
}
