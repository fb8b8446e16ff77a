/** The actions on workflows. */
import { orchestrate } from '@settee/saga'
import { defineWorkflow, workflowEvent } from '@settee/workflow'
import * as v from 'valibot'
import { deploy, start } from './durable-subject.ts'
import type { Row, Site } from './row.ts'

const approved = workflowEvent('approved', { schema: v.optional(v.object({ by: v.string() })) })

/** `waiting` has a bug if its event has no data. `failing` fails until the bank is open. */
async function open(site: Site, name: string, stack: AsyncDisposableStack, shape: string) {
  const bank = { isOpen: false, effects: [] as string[] }
  const workflow = defineWorkflow(name, async (flow) => {
    const record = (effect: string) => () => void bank.effects.push(`${effect} ${flow.id}`)
    if (shape !== 'failing') await flow.step('hold', () => {}, { compensate: record('released') })
    if (shape === 'sleeping') await flow.sleep(86_400_000)
    if (shape === 'waiting') flow.log((await flow.waitFor(approved))!.by)
    const pay = () =>
      shape === 'failing' && !bank.isOpen ? Promise.reject(new Error('down')) : record('paid')()
    await flow.step('pay', pay, { maxAttempts: 1 })
  })
  const subject = await deploy(site, stack, {
    kind: 'workflow',
    name,
    module: orchestrate(workflow),
  })
  return { ...subject, bank, readEffects: () => bank.effects.toSorted() }
}

const approval = { event: 'approved', value: '{"by":"ada"}' }

export const workflowRows: Record<string, Row> = {
  'workflow.start': {
    start,
    async prepare(site, name, stack) {
      const { target, call, reach, readEffects } = await open(site, name, stack, 'plain')
      return {
        request: { ...target, input: '1' },
        readState: readEffects,
        after: ['paid a'],
        log: { message: /^started workflow "n\w+" with id "a"$/ },
        interfere: () => call('start', { input: '2' }).then(() => reach('succeeded')),
        fail: () => ({ input: '{' }),
      }
    },
  },
  'workflow.signal': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, delayNextAction, readEffects } = await open(
        site,
        name,
        stack,
        'waiting',
      )
      await begin('resting')
      return {
        request: { ...target, ...approval },
        readState: readEffects,
        after: ['paid a'],
        log: {
          message: /^sent event "approved" to/,
          before: 'resting',
          after: /running|succeeded/,
        },
        interfere: () => call('signal', { event: 'rejected' }),
        fail: () => delayNextAction().then(() => ({ value: '{"by":7}' })),
      }
    },
  },
  'workflow.withdraw': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, readStatus } = await open(site, name, stack, 'waiting')
      await begin('resting')
      await call('signal', { event: 'approved' })
      await reach('troubled')
      return {
        request: { ...target, event: 'approved' },
        readState: readStatus,
        after: 'resting',
        log: {
          message: /^took back event "approved"/,
          before: 'troubled',
          after: /resting|running/,
        },
        interfere: () => call('cancel').then(() => reach('cancelled')),
        fail: () => ({ event: 'rejected' }),
      }
    },
  },
  'workflow.cancel': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, readEffects } = await open(site, name, stack, 'waiting')
      await begin('resting')
      return {
        request: target,
        readState: readEffects,
        after: ['released a'],
        log: { message: /^cancelled workflow/, before: 'resting', after: /./ },
        interfere: () => call('signal', { event: 'approved' }).then(() => reach('troubled')),
        fail: () =>
          call('signal', approval)
            .then(() => reach('succeeded'))
            .then(() => ({})),
      }
    },
  },
  'workflow.terminate': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, readStatus } = await open(site, name, stack, 'waiting')
      await begin('resting')
      return {
        request: { ...target, withoutCleanUp: true },
        readState: readStatus,
        after: 'terminated',
        log: { message: /^terminated without clean-up/, before: 'resting', after: 'terminated' },
        interfere: () => call('signal', { event: 'approved' }).then(() => reach('troubled')),
        fail: () => ({ withoutCleanUp: false }),
      }
    },
  },
  'workflow.skip': {
    start,
    async prepare(site, name, stack) {
      const subject = await open(site, name, stack, 'sleeping')
      await subject.begin('resting')
      return {
        request: { ...subject.target, step: 'sleep()' },
        readState: subject.readEffects,
        after: ['paid a'],
        log: { message: /^skipped "sleep\(\)"/, before: 'resting', after: /running|succeeded/ },
        interfere: () => subject.call('signal', approval),
        fail: () => subject.delayNextAction().then(() => ({ step: 'hold' })),
      }
    },
  },
  'workflow.retry': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, bank, readEffects } = await open(site, name, stack, 'failing')
      await begin('failed')
      bank.isOpen = true
      return {
        request: target,
        readState: readEffects,
        after: ['paid a'],
        log: { message: /^retried workflow/, before: 'failed', after: /running|succeeded/ },
        interfere: () => call('dismiss'),
        fail: () => call('dismiss').then(() => ({})),
      }
    },
  },
  'workflow.dismiss': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin, reach, listReported } = await open(site, name, stack, 'failing')
      await begin('failed')
      return {
        request: target,
        readState: listReported,
        after: [],
        log: { message: /^dismissed .* with id "a"$/, before: 'failed', after: 'failed' },
        interfere: () => call('retry').then(() => reach('failed')),
        fail: () => call('dismiss').then(() => ({})),
      }
    },
  },
  'workflow.dismissReports': {
    start,
    async prepare(site, name, stack) {
      const { begin, listReported } = await open(site, name, stack, 'failing')
      for (const id of ['a', 'b']) await begin('failed', id)
      return {
        request: { workflow: name },
        readState: listReported,
        after: [],
        log: { message: /^dismissed 2 reports/, before: 'a, b' },
        interfere: () => begin('failed', 'c'),
        fail: () => ({ workflow: `${name}@1` }),
      }
    },
  },
  'workflow.erase': {
    start,
    async prepare(site, name, stack) {
      const { target, call, begin } = await open(site, name, stack, 'waiting')
      await begin('resting')
      await call('terminate', { withoutCleanUp: true })
      const reopen = () => call('retry', { step: 'hold', acceptRisk: true })
      return {
        request: target,
        readState: async () => (await call('show')).isErased === true,
        after: true,
        log: { message: /^erased the data of workflow/ },
        interfere: reopen,
        fail: () => reopen().then(() => ({})),
      }
    },
  },
  'workflow.bulk': {
    start,
    async prepare(site, name, stack) {
      const { call, begin, bank, readEffects } = await open(site, name, stack, 'failing')
      for (const id of ['a', 'b', 'dismissed']) await begin('failed', id)
      const filter = { action: 'retry', workflow: name, only: 'failed', dryRun: true }
      const { items } = await site.call('workflow.bulk', filter)
      // Both happen between the dry run and the action.
      await call('dismiss', { id: 'dismissed' })
      await begin('failed', 'later')
      bank.isOpen = true
      const ids = items.map(({ id, run }) => `${name}#${run}/${id}`)
      return {
        request: { action: 'retry', workflow: '', ids },
        readState: readEffects,
        after: ['paid a', 'paid b'],
        log: { message: /^requested retry for 2 workflows; 0 refused$/, after: 'b, a' },
        interfere: 'It names each run, and omits those that have changed instead of refusing all.',
        fail: () => ({ event: 'approved' }),
      }
    },
  },
}
