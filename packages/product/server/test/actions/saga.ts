/** The actions on sagas. */
import { defineSaga, orchestrate, refuse, sagaEvent } from '@settee/saga'
import * as v from 'valibot'
import { deploy, start } from './durable-subject.ts'
import type { Row, Site } from './row.ts'

const approved = sagaEvent('approved', { schema: v.object({ by: v.string() }) })
const approval = { event: 'approved', value: '{"by":"ada"}' }

/** `stuck` and `failing` cannot pay until the bank is open. */
async function open(site: Site, name: string, stack: AsyncDisposableStack, shape: string) {
  const bank = { isOpen: shape !== 'stuck' && shape !== 'failing', effects: [] as string[] }
  const record = (effect: string) => () => void bank.effects.push(effect)
  const pay = (error: Error) => () => (bank.isOpen ? record('paid')() : Promise.reject(error))
  const held = defineSaga(name).step('hold', { run() {}, compensate: record('released') })
  const saga = {
    plain: () => held.step('pay', { kind: 'pivot', run: record('paid') }),
    waiting: () =>
      held.waitFor('approval', approved).step('pay', { kind: 'pivot', run: record('paid') }),
    failing: () =>
      held.step('pay', { run: pay(new Error('down')), compensate() {}, maxAttempts: 1 }),
    stuck: () =>
      held
        .step('book', { kind: 'pivot', run() {} })
        .step('pay', { kind: 'retriable', run: pay(refuse('closed')) })
        .step('mail', { kind: 'retriable', run: record('mailed') }),
  }[shape]!()
  const subject = await deploy(site, stack, { kind: 'saga', name, module: orchestrate(saga) })
  const job = `saga:${name}@1`
  return {
    ...subject,
    bank,
    readEffects: () => [...bank.effects],
    /** The saga reads two approvals at once, and ends with one of them unused. */
    leaveEventUnused: async (id: string): Promise<void> => {
      await subject.begin('resting', id)
      await site.call('job.pause', { job })
      for (const _ of [1, 2]) await subject.call('signal', { ...approval, id })
      await site.call('job.resume', { job })
      await subject.reach('troubled', id)
    },
  }
}

export const sagaRows: Record<string, Row> = {
  'saga.start': {
    start,
    async prepare(site, name, stack) {
      const { target, call, reach, readEffects } = await open(site, name, stack, 'plain')
      return {
        request: { ...target, input: '1' },
        readState: readEffects,
        after: ['paid'],
        log: { message: /^started saga "n\w+" with id "a"$/ },
        interfere: () => call('start', { input: '2' }).then(() => reach('succeeded')),
        fail: () => ({ input: '{' }),
      }
    },
  },
  'saga.signal': {
    start,
    async prepare(site, name, stack) {
      const subject = await open(site, name, stack, 'waiting')
      await subject.begin('resting')
      return {
        request: { ...subject.target, ...approval, step: 'approval' },
        readState: subject.readEffects,
        after: ['paid'],
        log: { message: /^sent event "approved" to saga/ },
        interfere: () => subject.call('compensate').then(() => subject.reach('compensated')),
        fail: () => subject.delayNextAction().then(() => ({ value: '{"by":7}' })),
      }
    },
  },
  'saga.forward': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, bank, readEffects } = await open(
        site,
        name,
        stack,
        'stuck',
      )
      await begin('troubled')
      bank.isOpen = true
      return {
        request: { ...target, step: 'pay' },
        readState: readEffects,
        after: ['paid', 'mailed'],
        log: { message: /^requested forward .* "pay"$/, before: 'troubled', after: /./ },
        interfere: () => call('skip', { step: 'pay' }).then(() => reach('succeeded')),
        fail: () => ({ step: 'mail' }),
      }
    },
  },
  'saga.compensate': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, readEffects } = await open(site, name, stack, 'waiting')
      await begin('resting')
      const approve = () => call('signal', approval).then(() => reach('succeeded'))
      return {
        request: target,
        readState: readEffects,
        after: ['released'],
        log: { message: /^requested compensate/, before: 'resting', after: /^compensat/ },
        interfere: approve,
        fail: () => approve().then(() => ({})),
      }
    },
  },
  'saga.skip': {
    start,
    async prepare(site, name, stack) {
      const subject = await open(site, name, stack, 'stuck')
      await subject.begin('troubled')
      return {
        request: { ...subject.target, step: 'pay' },
        readState: subject.readEffects,
        after: ['mailed'],
        log: { message: /^requested skip .* "pay"$/, before: 'troubled', after: /./ },
        interfere: () => subject.call('forward').then(() => subject.reach('troubled')),
        fail: () => subject.delayNextAction().then(() => ({ step: 'mail' })),
      }
    },
  },
  'saga.abandon': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, readStatus } = await open(site, name, stack, 'stuck')
      await begin('troubled')
      return {
        request: { ...target, withoutCompensation: true },
        readState: readStatus,
        after: 'abandoned',
        log: { message: /^abandoned saga/, before: 'troubled', after: 'abandoned' },
        interfere: () => call('forward').then(() => reach('troubled')),
        fail: () => ({ withoutCompensation: false }),
      }
    },
  },
  'saga.dismiss': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, listReported } = await open(site, name, stack, 'failing')
      await begin('compensated')
      return {
        request: target,
        readState: listReported,
        after: [],
        log: { message: /^dismissed the report of saga/ },
        interfere: () => call('dismiss'),
        fail: () => call('dismiss').then(() => ({})),
      }
    },
  },
  'saga.dismissReports': {
    start,
    async prepare(site, name, stack) {
      const { begin, listReported } = await open(site, name, stack, 'failing')
      for (const id of ['a', 'b']) await begin('compensated', id)
      return {
        request: { saga: name },
        readState: listReported,
        after: [],
        log: { message: /^dismissed 2 reports/, before: 'a, b' },
        interfere: () => begin('compensated', 'c'),
        fail: () => ({ saga: `${name}@1` }),
      }
    },
  },
  'saga.dismissEnded': {
    start,
    async prepare(site, name, stack) {
      const { leaveEventUnused } = await open(site, name, stack, 'waiting')
      await leaveEventUnused('a')
      const { ids } = await site.call('saga.dismissEnded', { saga: name, dryRun: true })
      await leaveEventUnused('later')
      return {
        request: { saga: name, ids },
        readState: async () =>
          (await site.call('saga.list', { saga: name, only: 'stuck' })).items.map(({ id }) => id),
        after: ['later'],
        log: { message: /^dismissed the unused events of 1 ended saga /, before: 'a' },
        interfere: 'It names the sagas of its dry run, and an ended saga does not change.',
        fail: () => ({ saga: 'unknown' }),
      }
    },
  },
  'saga.erase': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin } = await open(site, name, stack, 'waiting')
      await begin('resting')
      await call('abandon', { withoutCompensation: true })
      return {
        request: target,
        readState: async () => (await call('show')).isErased === true,
        after: true,
        log: { message: /^erased the data of saga/ },
        interfere: 'An ended saga cannot be opened again.',
        fail: () => begin('resting', 'open').then(() => ({ id: 'open' })),
      }
    },
  },
}
