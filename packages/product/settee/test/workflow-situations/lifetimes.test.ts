/**
 * Situations that need scopes, deadlines, progress, a reused id or attributes. Each test names the
 * sample of Temporal that has the same need.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import {
  defineWorkflow,
  isSetteeError,
  refuse,
  workflowEvent,
  workflowQuery,
  type Workflow,
} from '../../src/index.ts'
import { appOf, day, hour, minute, runWorkflows } from '../support/workflow-app.ts'

it('an event or a deadline stops the work of another application, and the caller goes on (nexus-cancellation)', async (t) => {
  const withdrawn = workflowEvent('withdrawn')
  const booked = new Set<number>()
  const appraisal = defineWorkflow('appraisal', async (flow, days: number) => {
    await flow.step('book', () => void booked.add(days), { compensate: () => booked.delete(days) })
    await flow.sleep(days * day)
  })
  const mortgage = defineWorkflow('mortgage', async (flow, days: number) => {
    const { branch } = await flow.first({
      appraised: () => flow.child(appraisal, days),
      withdrawn: () => flow.waitFor(withdrawn),
      late: () => flow.sleep(5 * day),
    })
    return branch
  })
  const { add, start, signal, result, jump, advanceUntil } = await runWorkflows(t, mortgage)
  await add(appOf('surveyor', appraisal))
  for (const days of [1, 2, 9]) await start(mortgage, days, { id: `m${days}` })
  await advanceUntil(() => booked.size === 3)
  await signal(mortgage, 'm2', withdrawn, undefined)
  assert.equal(await result(mortgage, 'm2'), 'withdrawn')
  assert.ok(!booked.has(2))
  await jump(6 * day)
  assert.equal(await result(mortgage, 'm1'), 'appraised')
  assert.equal(await result(mortgage, 'm9'), 'late')
  assert.deepEqual([...booked], [1])
})

it('a dunning has three rounds, with a time limit for each and one for all (snippets)', async (t) => {
  const replied = workflowEvent<boolean>('replied')
  const reminded: string[] = []
  const dunning = defineWorkflow('dunning', async (flow) => {
    for (let round = 1; round <= 3; round++) {
      try {
        if (
          await flow.within({ timeoutMs: day }, async () => {
            await flow.step('remind', () => reminded.push(flow.id))
            return flow.waitFor(replied)
          })
        )
          return round
      } catch (error) {
        if (!isSetteeError(error, 'SETTEE_WORKFLOW_TIMEOUT')) throw error
      }
    }
    throw refuse('never paid')
  })
  const { start, signal, result, jump } = await runWorkflows(t, dunning)
  for (const id of ['slow', 'silent']) await start(dunning, undefined, { id, timeoutMs: 9 * day })
  await start(dunning, undefined, { id: 'urgent', timeoutMs: 36 * hour })
  await jump(day + hour)
  for (const hasPaid of [false, true]) await signal(dunning, 'slow', replied, hasPaid)
  assert.equal(await result(dunning, 'slow'), 3)
  await jump(3 * day)
  await assert.rejects(result(dunning, 'silent'), /never paid/)
  await assert.rejects(result(dunning, 'urgent'), ({ cause }: Error) =>
    isSetteeError(cause, 'SETTEE_WORKFLOW_TIMEOUT'),
  )
  assert.equal(reminded.filter((id) => id === 'urgent').length, 2)
})

it('an export that hangs continues at its page, and stops when cancelled (activities-cancellation-heartbeating)', async (t) => {
  const log: (number | string)[] = []
  const hangsOnce = new Set([2, 4])
  async function copy(page: number, signal: AbortSignal): Promise<void> {
    if (!hangsOnce.delete(page)) return void log.push(page)
    await once(signal, 'abort')
    log.push('aborted')
    throw signal.reason
  }
  const exporting = defineWorkflow('export', async (flow) => {
    try {
      await flow.step(
        'copy',
        async ({ progress = 0, report, signal }) => {
          for (let page = progress; page < 10; page++) {
            await copy(page, signal)
            report(page + 1)
          }
        },
        { timeoutMs: hour, silenceMs: 10_000 },
      )
    } finally {
      await flow.step('unlock', () => log.push('unlocked'))
    }
  })
  const { start, cancel, status, advanceUntil } = await runWorkflows(t, exporting)
  const { id } = await start(exporting)
  await advanceUntil(() => hangsOnce.size === 0)
  const cancelled = cancel(exporting, id)
  await advanceUntil(async () => (await status(exporting, id)).status === 'cancelled')
  await cancelled
  assert.deepEqual(log, [0, 1, 'aborted', 2, 3, 'aborted', 'unlocked'])
})

it('trucks take turns at a dock, whose workflow ends when nobody waits (mutex)', async (t) => {
  const [queued, admitted] = [workflowEvent<string>('queued'), workflowEvent('admitted')]
  const leftBy = (truck: string) => workflowEvent(`left-${truck}`, { mayBeUnused: true })
  const occupant = workflowQuery<void, string | undefined>('occupant')
  const log: string[] = []
  const dock = defineWorkflow('dock', async (flow) => {
    const served: string[] = []
    flow.answer(occupant, () => served.at(-1))
    for (;;) {
      const next = await flow.waitFor(queued, { timeoutMs: minute })
      if (next === undefined) return served
      served.push(next.value)
      await flow.signal(truck, next.value, admitted, undefined)
      await flow.waitFor(leftBy(next.value), { timeoutMs: 3 * hour })
    }
  })
  const truck: Workflow<void, void> = defineWorkflow('truck', async (flow) => {
    await flow.signalWithStart(dock, 'north', queued, flow.id, { ifEnded: 'restart' })
    await flow.waitFor(admitted)
    if (flow.id === 'broken') throw refuse('it never reports that it has left')
    await flow.step('enter', () => log.push(`+${flow.id}`))
    await flow.sleep(hour)
    await flow.step('leave', () => log.push(`-${flow.id}`))
    await flow.signal(dock, 'north', leftBy(flow.id), undefined)
  })
  const { start, query, result, jump } = await runWorkflows(t, dock, truck)
  for (const id of ['a', 'broken', 'b']) {
    await start(truck, undefined, { id })
    await jump(minute)
  }
  assert.equal(await query(dock, 'north', occupant), 'a')
  await jump(day)
  await start(truck, undefined, { id: 'c' })
  await jump(day)
  assert.deepEqual(log, ['+a', '-a', '+b', '-b', '+c', '-c'])
  assert.deepEqual(await result(dock, 'north', { run: 1 }), ['a', 'broken', 'b'])
  assert.deepEqual(await result(dock, 'north'), ['c'])
})

it('a complaint is found by attributes that it gets, changes and loses (search-attributes)', async (t) => {
  const escalated = workflowEvent<string>('escalated')
  const complaint = defineWorkflow('complaint', async (flow) => {
    flow.setAttributes({ owner: await flow.waitFor(escalated), level: 2, isNew: undefined })
  })
  const { start, signal, result, list } = await runWorkflows(t, complaint)
  const find = async (attributes: Record<string, string | number | boolean>) =>
    (await list(complaint, { attributes })).items.map(({ id }) => id).toSorted()
  for (const id of ['ada', 'bob'])
    await start(complaint, undefined, { id, attributes: { customer: id, level: 1, isNew: true } })
  assert.deepEqual(await find({ level: 1 }), ['ada', 'bob'])
  await signal(complaint, 'ada', escalated, 'grace')
  await result(complaint, 'ada')
  assert.deepEqual(await find({ isNew: true }), ['bob'])
  assert.deepEqual(await find({ level: 2, customer: 'bob' }), [])
  const { items } = await list(complaint, { attributes: { owner: 'grace' } })
  assert.deepEqual(
    items.map(({ attributes }) => ({ ...attributes })),
    [{ customer: 'ada', level: '2', owner: 'grace' }],
  )
})
