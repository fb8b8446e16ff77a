/** The rights of a connection whose requests have the keys of several accounts. */
import { openAccess, type SetteeError } from '@settee/kit/internal'
import { TopicAccess, type QueueState } from '@settee/mq/internal/broker'

/** For work between requests, such as a waiting pull. It allows what one of the accounts may do. */
export class SharedAccess extends TopicAccess {
  readonly #members: readonly TopicAccess[]

  constructor(state: QueueState, members: readonly TopicAccess[]) {
    super(openAccess, state, members[0]!.caller)
    this.#members = members
  }

  override check(action: 'send' | 'consume', topic: string): SetteeError | undefined {
    return this.#checkAny((one) => one.check(action, topic))
  }

  override checkRules(action: 'send' | 'consume', topic: string): SetteeError | undefined {
    return this.#checkAny((one) => one.checkRules(action, topic))
  }

  override checkGroup(group: string): SetteeError | undefined {
    return this.#checkAny((one) => one.checkGroup(group))
  }

  override requireSubscription(topic: string, group: string): void {
    this.require('consume', topic)
    const denial = this.#checkAny((one) => one.check('consume', topic) ?? one.checkGroup(group))
    if (denial !== undefined) throw denial
  }

  #checkAny(check: (member: TopicAccess) => SetteeError | undefined): SetteeError | undefined {
    let denial: SetteeError | undefined
    for (const member of this.#members) {
      denial = check(member)
      if (denial === undefined) break
    }
    return denial
  }
}
