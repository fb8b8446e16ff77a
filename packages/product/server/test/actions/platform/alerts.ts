/** The actions on alert rules, mutes and webhooks. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Site, type Row } from '../row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const night = { timeZone: 'UTC', hours: '22:00-07:00' }

async function addRule(site: Site, name: string) {
  const set = (limit: number) => site.call('alerts.set', { name, condition: `heat > ${limit}` })
  await set(1)
  const readState = async () =>
    (await site.call('alerts.rules')).find((one) => one.name === name)?.condition
  return { set, readState }
}

function muteOf(site: Site, name: string) {
  return async () => (await site.call('alerts.quiets')).find((one) => one.name === name)
}

const inHours = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString()

export const alertRows: Record<string, Row> = {
  'alerts.set': {
    start,
    async prepare(site, name) {
      const { set, readState } = await addRule(site, name)
      return {
        request: { name, condition: 'heat > 2' },
        readState,
        after: 'heat > 2',
        log: { message: /^set the rule/, before: /heat > 1/, after: /heat > 2/ },
        interfere: () => set(9),
        fail: () => ({ condition: 'heat >' }),
        changeAgain: () => set(9),
      }
    },
  },
  'alerts.remove': {
    start,
    async prepare(site, name) {
      const { set, readState } = await addRule(site, name)
      return {
        request: { name },
        readState,
        after: undefined,
        log: { message: /^removed the rule/, before: /heat > 1/ },
        interfere: () => set(9),
        fail: () => ({ name: 'unknown' }),
        changeAgain: () => set(9),
      }
    },
  },
  'alerts.quiet': {
    start,
    prepare(site, name) {
      const change = () => site.call('alerts.quiet', { name, ...night, days: 'sun' })
      return {
        request: { name, ...night },
        readState: muteOf(site, name),
        after: { name, ...night, days: 'mon-sun', match: 'severity=warning' },
        log: { message: /^set the recurring mute/, after: /22:00-07:00/ },
        interfere: change,
        fail: () => ({ timeZone: 'Nowhere' }),
        changeAgain: change,
      }
    },
  },
  'alerts.silence': {
    start,
    async prepare(site, name) {
      const [match, first, until] = [`oven=${name}`, inHours(1), inHours(2)]
      await site.call('alerts.silence', { match, until: first })
      const change = () => site.call('alerts.silence', { match, until: '9h' })
      return {
        request: { match, until },
        readState: muteOf(site, match),
        after: { name: match, match, endsAt: Date.parse(until) },
        log: { message: /^silenced/, before: new RegExp(first), after: new RegExp(until) },
        interfere: change,
        fail: () => ({ until: '99d' }),
        changeAgain: change,
      }
    },
  },
  'alerts.unquiet': {
    start,
    async prepare(site, name) {
      await site.call('alerts.quiet', { name, ...night })
      const change = () => site.call('alerts.quiet', { name, ...night, days: 'sun' })
      return {
        request: { name },
        readState: muteOf(site, name),
        after: undefined,
        log: { message: /^removed the mute/, before: /22:00-07:00/ },
        interfere: change,
        fail: () => ({ name: 'unknown' }),
        changeAgain: change,
      }
    },
  },
  'alerts.test': {
    start,
    async prepare(_site, _name, stack) {
      const receiver = { status: 200, count: 0 }
      const server = createServer((request, response) => {
        if (receiver.status === 200) receiver.count++
        request.resume()
        response.writeHead(receiver.status, { connection: 'close' }).end()
      })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      stack.use(server)
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
      return {
        site: await Site.start(stack, { 'alerts.webhook': url }),
        request: {},
        readState: () => receiver.count,
        after: 1,
        log: { message: /^sent a test message/ },
        interfere: 'A test message changes nothing.',
        fail: () => void (receiver.status = 500),
      }
    },
  },
}
