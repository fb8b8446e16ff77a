/** A remoting consumer of a broker fixture, without a socket. */
import type { BrokerFixture } from '@settee/test-support/queue'
import { ConsumerGroups } from '../../src/remoting/groups/consumer-groups.ts'
import { Member, PullFilter } from '../../src/remoting/groups/member.ts'

const filter = new PullFilter({ tags: [] })
const access = { requireGroup() {}, requireSubscription() {} }

export async function join({ broker }: BrokerFixture, group = 'billing', topic = 'orders') {
  const groups = new ConsumerGroups(broker, () => {})
  const member = new Member({ id: 'ann', address: '', access }, group)
  const filters = new Map([[topic, filter]])
  groups.announce(member, { isBroadcast: false, isPush: true, startsAtTime: false, filters })
  await groups.readOffset(member, topic, 0)
  const terms = { topic, maxCount: 99, maxBytes: Infinity, waitMs: 0, followsSeek: false, filter }
  return {
    leave: () => groups.leave(member),
    fail: (offset: number) =>
      groups.sendBack(member, topic, { offset, delayLevel: -1, maxRetries: 0 }),
    async drain(): Promise<number[]> {
      const offsets = []
      for (let queue = 0; queue < 8; queue++) {
        const offset = (await groups.readOffset(member, topic, queue))!
        const pull = await groups.pull(member, { ...terms, queue, offset, commitOffset: undefined })
        offsets.push(...pull.messages.map((one) => one.offset))
        await groups.commit(member, topic, queue, pull.next)
      }
      return offsets.toSorted((one, other) => one - other)
    },
  }
}

export async function visit(f: BrokerFixture, group?: string, topic?: string): Promise<void> {
  const consumer = await join(f, group, topic)
  consumer.leave()
}
