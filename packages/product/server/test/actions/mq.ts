/** The actions on topics, groups and messages. */
import type { TopicDetail, TopicView } from '@settee/mq/internal/api'
import { brokerOf } from '@settee/mq/internal/module'
import { until } from '@settee/test-support/until'
import { startMail, storeMessage } from '../support/work.ts'
import { Site, type Fields, type Row } from './row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const findTopic = async (site: Site, topic: string) =>
  (await site.call<TopicView[]>('mq.topics')).find((one) => one.topic === topic)
const findGroup = async (site: Site, topic: string, group = 'mail') =>
  (await site.call<TopicDetail>('mq.topic', { topic })).groups.find((one) => one.group === group)

/** Creates a group without a consumer, and sends it a message. */
async function createGroup(site: Site, topic: string, group = 'mail'): Promise<Fields> {
  await site.call('mq.subscribe', { topic, group, maxAttempts: 3 })
  await storeMessage(site.plane, topic, 'a')
  return { topic, group }
}

/** Sets an option as `mqadmin` does. */
function setOption({ plane }: Site, name: string, options: object, topic?: string): void {
  const broker = brokerOf(plane.context)
  broker.store.setAttribute(topic ? broker.topicOf(topic).id : 0, name, JSON.stringify(options))
}

function deadLetterRow(action: 'revive' | 'discard', other: string, verb: string): Row {
  return {
    start,
    async prepare(site, name, stack) {
      const topic = `${name}.paid`
      const mail = await startMail(stack, site.plane, topic)
      await mail.send('a', 'b')
      mail.error = ''
      const request = { topic, group: 'mail', offsets: [0] }
      return {
        request,
        readState: () => [mail.listDead(), [...mail.handled]],
        after: [[1], action === 'revive' ? ['a'] : []],
        log: { message: new RegExp(`^${verb} 1 dead letter of topic "${topic}"`), before: '@0' },
        async interfere() {
          await site.call(other, request)
          await mail.send()
        },
        fail: () => ({ offsets: [0, 1], maxCount: 1 }),
      }
    },
  }
}

function termsRow(action: string, toRequest: (topic: string, terms: Fields) => Fields): Row {
  return {
    start,
    async prepare(site, topic) {
      const group = await createGroup(site, topic)
      const changeAgain = () => site.call('mq.subscribe', { ...group, maxAttempts: 9 })
      return {
        request: toRequest(topic, { maxAttempts: 5 }),
        readState: async () => (await findGroup(site, topic))!.maxAttempts,
        after: 5,
        log: {
          message: new RegExp(`^${action} `),
          before: /maxAttempts.*3/,
          after: /maxAttempts.*5/,
        },
        interfere: changeAgain,
        fail: () => toRequest(topic, { maxAttempts: 0 }),
        changeAgain,
      }
    },
  }
}

const account = (accessKey: string, isAdmin = false) => ({
  accessKey,
  secretKey: 'a secret key',
  isAdmin,
  defaultTopic: 'PUB',
  defaultGroup: 'SUB',
  topics: [],
  groups: [],
  address: '',
})
const hasAccount = async (site: Site, name: string) =>
  (await site.call<{ accounts: { accessKey: string }[] }>('mq.accounts')).accounts.some(
    ({ accessKey }) => accessKey === name,
  )
const startWithKey = (stack: AsyncDisposableStack) =>
  Site.start(stack, { 'config.key': 'k'.repeat(32) })

export const mqRows: Record<string, Row> = {
  'mq.send': {
    start,
    async prepare(site, topic) {
      await createGroup(site, topic)
      return {
        request: { topic, body: '{}' },
        readState: async () => (await findTopic(site, topic))!.messageTotal,
        after: 2,
        log: { message: /^sent a message to topic/, after: /^01[\dA-F]{32}$/ },
        interfere: 'a new message replaces nothing',
        fail: () => ({ tag: 'a|b' }),
      }
    },
  },
  'mq.replay': {
    start,
    async prepare(site, topic) {
      const group = await createGroup(site, topic)
      await site.call('mq.skip', { ...group, to: 'end' })
      return {
        request: { ...group, from: '@0' },
        readState: async () => (await findGroup(site, topic))?.lag,
        after: 1,
        log: { message: /^replayed up to 1 message/, before: '@1', after: '@0' },
        interfere: () => site.call('mq.unsubscribe', group),
        fail: () => ({ from: '@7' }),
      }
    },
  },
  'mq.skip': {
    start,
    async prepare(site, topic) {
      const group = await createGroup(site, topic)
      await storeMessage(site.plane, topic, 'b')
      return {
        request: { ...group, to: '@1' },
        readState: async () => (await findGroup(site, topic))?.lag,
        after: 1,
        log: { message: /^skipped up to 1 message/, before: '@0', after: '@1' },
        interfere: () => site.call('mq.unsubscribe', group),
        fail: () => ({ to: 'yesterday' }),
      }
    },
  },
  'mq.revive': deadLetterRow('revive', 'mq.discard', 'redrove'),
  'mq.discard': deadLetterRow('discard', 'mq.revive', 'discarded'),
  'mq.subscribe': termsRow('subscribed', (topic, terms) => ({ topic, group: 'mail', ...terms })),
  'mq.declare': termsRow('declared', (topic, mail) => ({ topic, values: { groups: { mail } } })),
  'mq.unsubscribe': {
    start,
    async prepare(site, topic) {
      const request = await createGroup(site, topic)
      await site.call('mq.skip', { ...request, to: 'end' })
      return {
        request,
        readState: async () => (await findTopic(site, topic))!.groupCount,
        after: 0,
        log: { message: /^unsubscribed group "mail"/, before: '0 unfinished, 0 dead letters' },
        interfere: () => storeMessage(site.plane, topic, 'b'),
        fail: () => ({ group: 'post' }),
      }
    },
  },
  'mq.remove': {
    start,
    async prepare(site, topic) {
      await storeMessage(site.plane, topic, 'a')
      return {
        request: { topic },
        readState: async () => (await findTopic(site, topic))?.messageTotal,
        after: undefined,
        log: { message: /^removed topic/ },
        interfere: () => storeMessage(site.plane, topic, 'b'),
        fail: () => site.call('mq.subscribe', { topic, group: 'mail' }).then(() => {}),
      }
    },
  },
  'mq.setQueues': {
    start,
    async prepare(site, topic) {
      await site.call('mq.setQueues', { topic, count: 4 })
      return {
        request: { topic, count: 16 },
        readState: async () => (await findTopic(site, topic))!.queueCount,
        after: 16,
        log: { message: /^gave topic .* 16 queues/, before: '4', after: '16' },
        interfere: () => site.call('mq.setQueues', { topic, count: 12 }),
        fail: () => ({ count: 999 }),
      }
    },
  },
  'mq.resume': {
    start,
    async prepare(site, name) {
      await createGroup(site, name, name)
      setOption(site, `options of ${name}`, { isPaused: true })
      return {
        request: { group: name },
        readState: async () => (await findGroup(site, name, name))!.pausedBy,
        after: undefined,
        log: { message: /^resumed group/, before: 'paused', after: 'active' },
        interfere: () => site.call('mq.resume', { group: name }),
        fail: () => ({ group: 'unknown' }),
      }
    },
  },
  'mq.open': {
    start,
    async prepare(site, topic) {
      await createGroup(site, topic)
      setOption(site, 'options', { perm: 4 }, topic)
      return {
        request: { topic },
        readState: async () => (await findTopic(site, topic))!.closedTo,
        after: undefined,
        log: { message: /^opened topic/, before: 'perm 4', after: 'perm 6' },
        interfere: async () => setOption(site, 'options', { perm: 0 }, topic),
        fail: () => ({ topic: 'unknown' }),
      }
    },
  },
  'mq.endHalf': {
    start,
    async prepare(site, topic) {
      await storeMessage(site.plane, topic, 'a', true)
      return {
        request: { topic, id: 'a', outcome: 'commit' },
        readState: async () => (await findTopic(site, topic))!.messageTotal,
        after: 1,
        log: { message: /^committed the transactional message a of/ },
        interfere: () => brokerOf(site.plane.context).endHalf(topic, 'a', false),
        fail: () => ({ id: 'b' }),
      }
    },
  },
  'mq.endHalves': {
    start,
    async prepare(site, topic) {
      for (const key of ['a', 'b']) await storeMessage(site.plane, topic, key, true)
      return {
        request: { topic, outcome: 'commit', before: '2100-01-01T00:00Z', maxCount: 2 },
        readState: async () => (await findTopic(site, topic))!.messageTotal,
        after: 2,
        log: { message: /^committed 2 transactional messages/ },
        interfere: () => storeMessage(site.plane, topic, 'c', true),
        fail: () => ({ before: 'yesterday' }),
      }
    },
  },
  'mq.prune': {
    start,
    async prepare(site, topic) {
      const family = `cache${topic.replaceAll(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!)}`
      const request = { family, idleMs: 0 }
      const addUnused = async (count: number): Promise<void> => {
        await site.call('mq.subscribe', { topic: 'prices', group: `${family}-${count}` })
        const preview = () => site.call<{ groups: [] }>('mq.prune', { ...request, dryRun: true })
        await until(async () => (await preview()).groups.length === count)
      }
      await addUnused(1)
      return {
        request: { ...request, maxCount: 1 },
        readState: async () => (await findGroup(site, 'prices', `${family}-1`)) !== undefined,
        after: false,
        log: { message: /^removed 1 unused subscription and 0 topics/, before: '0 unfinished' },
        interfere: () => addUnused(2),
        fail: () => ({ maxCount: 0 }),
      }
    },
  },
  'mq.dismiss': {
    start,
    prepare(site, topic) {
      const { reports } = brokerOf(site.plane.context).leftovers
      const report = async (group: string) =>
        reports.add({ kind: 'expired', topic, group, count: 1 })
      reports.dismiss()
      return report('mail').then(() => ({
        request: { maxCount: 1 },
        readState: () => reports.list().length,
        after: 0,
        log: { message: /^dismissed 1 report/ },
        interfere: () => report('post'),
        fail: () => ({ maxCount: 0 }),
      }))
    },
  },
  'mq.importAccounts': {
    start: startWithKey,
    prepare: (site, name) => ({
      request: { accounts: [account(name)] },
      readState: () => hasAccount(site, name),
      after: true,
      log: { message: /^changed the RocketMQ accounts/, after: new RegExp(`^${name}: `) },
      interfere: () => site.call('mq.importAccounts', { accounts: [account(name, true)] }),
      fail: () => ({ accounts: [account(name), account(name)] }),
    }),
  },
  'mq.removeAccount': {
    start: startWithKey,
    async prepare(site, name) {
      await site.call('mq.importAccounts', { accounts: [account(name)] })
      return {
        request: { account: name },
        readState: () => hasAccount(site, name),
        after: false,
        log: { message: /^changed the RocketMQ accounts/, before: new RegExp(`^${name}: `) },
        interfere: () => site.call('mq.importAccounts', { accounts: [account(name, true)] }),
        fail: () => ({ account: 'unknown' }),
      }
    },
  },
}
