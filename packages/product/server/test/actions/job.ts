/** The actions on jobs, firings and calendars. */
import { schedule } from '@settee/scheduler'
import type { FiringView, JobDetail } from '@settee/scheduler/internal/api'
import { until } from '@settee/test-support/until'
import { startApplication, startPayouts } from '../support/work.ts'
import { Site, type Fields, type Row } from './row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const yearly = { app: 'billing', cron: '0 0 1 1 *' }

async function show(site: Site, name: string): Promise<JobDetail | undefined> {
  const answer = await site.send('job.show', { job: name })
  return answer.status === 404 ? undefined : answer.json<JobDetail>()
}

const cronOf = async (site: Site, name: string) => (await show(site, name))?.when

async function listStatuses(site: Site, name: string): Promise<string[]> {
  const { items } = await site.call<{ items: FiringView[] }>('job.firings', { job: name })
  return items.toSorted((one, other) => one.id - other.id).map(({ status }) => status)
}

function editRow(toFields: (cron: string) => Fields): Row {
  return {
    start,
    async prepare(site, name) {
      await site.call('job.add', { job: name, ...yearly })
      const changeAgain = () => site.call('job.edit', { job: name, cron: '0 0 3 1 *' })
      return {
        request: { job: name, ...toFields('0 0 2 1 *') },
        readState: () => cronOf(site, name),
        after: '0 0 2 1 *',
        log: { message: /^edited job/, before: /0 0 1 1 \*/, after: /0 0 2 1 \*/ },
        interfere: changeAgain,
        fail: () => toFields('0 0 99 1 *'),
        changeAgain,
      }
    },
  }
}

function pauseRow(action: 'pause' | 'resume', opposite: string): Row {
  const states = action === 'pause' ? ['active', 'paused'] : ['paused', 'active']
  return {
    start,
    async prepare(site, name) {
      const request = { job: name }
      await site.call('job.add', { ...request, ...yearly, paused: action === 'resume' })
      return {
        request,
        readState: async () => (await show(site, name))!.isPaused,
        after: action === 'pause',
        log: { message: new RegExp(`^${action}d job`), before: states[0]!, after: states[1]! },
        interfere: () => site.call(`job.${action}`, request),
        fail: () => ({ job: 'unknown' }),
        changeAgain: () => site.call(opposite, request),
      }
    },
  }
}

function deadFiringRow(action: 'retry' | 'cancel', other: string, status: string): Row {
  return {
    start,
    async prepare(site, name, stack) {
      const payouts = await startPayouts(stack, site.plane, name)
      const [firing] = await payouts.fail('a', 'b')
      payouts.error = ''
      const readState = async () => [await listStatuses(site, name), [...payouts.paid]]
      return {
        request: { job: name, firing, ...(action === 'cancel' && { dead: true }) },
        readState,
        after: [[status, 'dead'], action === 'retry' ? ['a'] : []],
        log: { message: new RegExp(`^(retried|cancelled) firing ${firing} of job`) },
        async interfere() {
          await site.call(other, { job: name, firing })
          await until(async () => (await show(site, name))!.openCount === 1)
        },
        fail: () => ({ firing: 999_999 }),
      }
    },
  }
}

const calendarOf = async (site: Site, calendar: string) =>
  (await site.send('job.calendar', { calendar })).text.replace(/^\{.*/s, 'absent')
const setCalendar = (site: Site, calendar: string, except: string) =>
  site.call('job.setCalendar', { calendar, values: { except } })

export const jobRows: Record<string, Row> = {
  'job.add': {
    start,
    prepare: (site, name) => ({
      request: { job: name, ...yearly },
      readState: () => cronOf(site, name),
      after: yearly.cron,
      log: { message: /^added job/, after: /0 0 1 1 \*/ },
      interfere: () => site.call('job.add', { job: name, ...yearly, cron: '0 0 3 1 *' }),
      fail: () => ({ cron: 'often' }),
      changeAgain: () => site.call('job.run', { job: name, extra: true }),
    }),
  },
  'job.edit': editRow((cron) => ({ cron })),
  'job.declare': editRow((cron) => ({ values: { ...yearly, cron } })),
  'job.reset': {
    start,
    async prepare(site, name, stack) {
      await startApplication(stack, site.plane, name, [
        schedule(name, { cron: yearly.cron }, () => {}),
      ])
      await until(async () => (await cronOf(site, name)) === yearly.cron)
      await site.call('job.edit', { job: name, cron: '0 0 2 1 *' })
      const changeAgain = () => site.call('job.edit', { job: name, cron: '0 0 3 1 *' })
      return {
        request: { job: name },
        readState: () => cronOf(site, name),
        after: yearly.cron,
        log: { message: /^reset job/, before: /0 0 2 1 \*/, after: /0 0 1 1 \*/ },
        interfere: changeAgain,
        fail: () => ({ job: 'unknown' }),
        changeAgain,
      }
    },
  },
  'job.remove': {
    start,
    async prepare(site, name) {
      await site.call('job.add', { job: name, ...yearly })
      return {
        request: { job: name },
        readState: () => cronOf(site, name),
        after: undefined,
        log: { message: /^removed job/, before: /0 0 1 1 \*/ },
        interfere: () => site.call('job.edit', { job: name, cron: '0 0 3 1 *' }),
        fail: () => site.call('job.run', { job: name, extra: true }).then(() => {}),
        changeAgain: () => site.call('job.add', { job: name, ...yearly, cron: '0 0 3 1 *' }),
      }
    },
  },
  'job.pause': pauseRow('pause', 'job.resume'),
  'job.resume': pauseRow('resume', 'job.pause'),
  'job.run': {
    start,
    async prepare(site, name, stack) {
      const payouts = await startPayouts(stack, site.plane, name)
      payouts.error = ''
      return {
        request: { job: name, payload: '"a"' },
        readState: () => [...payouts.paid],
        after: ['a'],
        log: { message: /^ran job/, after: /^#\d+$/ },
        interfere: 'a new firing replaces nothing',
        fail: () => ({ payload: '{' }),
      }
    },
  },
  'job.retry': deadFiringRow('retry', 'job.cancel', 'recovered'),
  'job.cancel': deadFiringRow('cancel', 'job.retry', 'cancelled'),
  'job.promote': {
    start,
    async prepare(site, name, stack) {
      const payouts = await startPayouts(stack, site.plane, name)
      payouts.error = ''
      await payouts.enqueue('a', 3_600_000)
      const request = { job: name, firing: (await show(site, name))!.firing }
      return {
        request,
        readState: () => [...payouts.paid],
        after: ['a'],
        log: { message: /^started firing \d+ of job .* early/ },
        interfere: () => site.call('job.cancel', request),
        fail: () => ({ firing: 999_999 }),
      }
    },
  },
  'job.replay': {
    start,
    async prepare(site, name, stack) {
      let runCount = 0
      const options = { cron: yearly.cron, catchUp: 'all' } as const
      await startApplication(stack, site.plane, name, [
        schedule(name, options, () => {
          runCount++
        }),
      ])
      await until(async () => (await cronOf(site, name)) === yearly.cron)
      const from = `${new Date().getUTCFullYear()}-01-01T00:00:00.000Z`
      return {
        request: { job: name, from },
        readState: () => runCount,
        after: 1,
        log: { message: /^replayed the schedule/, before: /^\d{4}-/, after: from },
        async interfere() {
          await site.call('job.replay', { job: name, from })
          await until(() => runCount === 1)
        },
        fail: () => ({ from: '2100-01-01T00:00Z' }),
      }
    },
  },
  'job.setCalendar': {
    start,
    async prepare(site, calendar) {
      await setCalendar(site, calendar, 'sat')
      const changeAgain = () => setCalendar(site, calendar, 'mon')
      return {
        request: { calendar, values: { except: 'sun' } },
        readState: () => calendarOf(site, calendar),
        after: '["sun"]',
        log: { message: /^set calendar/, before: /sat/, after: /sun/ },
        interfere: changeAgain,
        fail: () => ({ values: { except: 'someday' } }),
        changeAgain,
      }
    },
  },
  'job.removeCalendar': {
    start,
    async prepare(site, calendar) {
      await setCalendar(site, calendar, 'sat')
      const changeAgain = () => setCalendar(site, calendar, 'mon')
      return {
        request: { calendar },
        readState: () => calendarOf(site, calendar),
        after: 'absent',
        log: { message: /^removed calendar/, before: 'sat' },
        interfere: changeAgain,
        fail: () => site.call('job.add', { job: calendar, ...yearly, calendar }).then(() => {}),
        changeAgain,
      }
    },
  },
}
