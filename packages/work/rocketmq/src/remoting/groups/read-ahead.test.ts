import assert from 'node:assert/strict'
import { it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { setQueueCount } from '@settee/mq/internal/broker'
import { startBroker } from '@settee/test-support/queue'
import { ConsumerGroups } from './consumer-groups.ts'
import { Member, PullFilter } from './member.ts'
import { PulledRecord } from './pull-result.ts'

const access = { requireGroup() {}, requireSubscription() {} }

it('a backlog that is read ahead omits other tags and retries, and inflates compressed bodies', async () => {
  const f = await startBroker()
  await setQueueCount(f.broker, 'orders', 1)
  const paid = { tag: 'paid', body: Buffer.from('x') }
  await f.send('abc', paid)
  await f.send('D', { tag: 'other' })
  await f.send('efGh', paid)
  await f.send('i', { ...paid, isGzip: true, body: gzipSync('x') })
  await f.send('jkl', paid)
  const groups = new ConsumerGroups(f.broker, () => {})
  const member = new Member({ id: 'ann', address: '', access }, 'billing')
  const filter = new PullFilter({ tags: ['paid'] })
  const filters = new Map([['orders', filter]])
  groups.announce(member, { isBroadcast: false, isPush: true, startsAtTime: false, filters })
  const terms = { topic: 'orders', queue: 0, maxCount: 2, maxBytes: Infinity, waitMs: 0, filter }
  const pulls: string[] = []
  for (let offset = 0; offset < 12;) {
    const { messages, next } = await groups.pull(member, {
      ...terms,
      offset,
      followsSeek: false,
      commitOffset: offset,
    })
    if (offset === 0)
      await groups.sendBack(member, 'orders', { offset: 6, delayLevel: 1, maxRetries: 16 })
    for (const { message } of messages) assert.equal(Buffer.from(message.body).toString(), 'x')
    const way = messages[0] instanceof PulledRecord ? 'copied' : 'decoded'
    pulls.push(`${messages.map(({ message }) => message.id).join('')} ${way}`)
    offset = next
  }
  assert.deepEqual(pulls, ['ab decoded', 'ce copied', 'fh copied', 'ij decoded', 'kl copied'])
})
