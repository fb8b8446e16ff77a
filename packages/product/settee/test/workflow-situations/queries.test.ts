/** Situations that need queries. Each test names the sample of Temporal that has the same need. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defineWorkflow, refuse, workflowEvent, workflowQuery } from '../../src/index.ts'
import { day, hour, minute, runWorkflows } from '../support/workflow-app.ts'

it('a price list takes changes and answers by article, also after its cancellation (state)', async (t) => {
  const repriced = workflowEvent<{ sku: string; cents: number }>('repriced')
  const priceOf = workflowQuery<string, number | undefined>('price')
  const prices = defineWorkflow('prices', async (flow) => {
    const bySku = new Map<string, number>()
    flow.answer(priceOf, (sku) => bySku.get(sku))
    for (;;) {
      const { sku, cents } = await flow.waitFor(repriced)
      bySku.set(sku, cents)
    }
  })
  const { start, signal, query, cancel, result } = await runWorkflows(t, prices)
  const { id } = await start(prices)
  assert.equal(await query(prices, id, priceOf, 'pen'), undefined)
  for (const cents of [120, 90]) {
    await signal(prices, id, repriced, { sku: 'pen', cents })
    assert.equal(await query(prices, id, priceOf, 'pen'), cents)
  }
  await cancel(prices, id)
  await assert.rejects(result(prices, id), { code: 'SETTEE_WORKFLOW_FAILED' })
  assert.equal(await query(prices, id, priceOf, 'pen'), 90)
})

it('a shipment shows that it is held, until it is cleared or cancelled (signals-queries)', async (t) => {
  const cleared = workflowEvent('cleared')
  const held = workflowQuery<void, boolean>('held')
  const customs = defineWorkflow('customs', async (flow) => {
    let isHeld = true
    flow.answer(held, () => isHeld)
    await flow.waitFor(cleared)
    isHeld = false
  })
  const { start, signal, query, cancel, status } = await runWorkflows(t, customs)
  for (const id of ['tea', 'ivory']) await start(customs, undefined, { id })
  assert.equal(await query(customs, 'tea', held), true)
  await signal(customs, 'tea', cleared, undefined)
  assert.equal(await query(customs, 'tea', held), false)
  await cancel(customs, 'ivory')
  assert.equal((await status(customs, 'ivory', { waitMs: minute })).status, 'cancelled')
  assert.equal(await query(customs, 'ivory', held), true)
})

it('a trial shows its remaining days between its sleeps (timer-progress)', async (t) => {
  const remaining = workflowQuery<void, number>('remaining')
  const trial = defineWorkflow('trial', async (flow) => {
    let days = 7
    flow.answer(remaining, () => days)
    for (; days > 0; days--) await flow.sleep(day)
  })
  const { start, query, jump } = await runWorkflows(t, trial)
  const { id } = await start(trial)
  for (const expected of [7, 4, 1, 0]) {
    assert.equal(await query(trial, id, remaining), expected)
    await jump(3 * day + hour)
  }
})

it('a ride can be tracked, and is refunded if either stage is late (food-delivery)', async (t) => {
  const stages = { boarded: workflowEvent('boarded'), arrived: workflowEvent('arrived') }
  const tracking = workflowQuery<void, { stage: string; since: Date }>('tracking')
  const [paid, surveyed] = [new Set<string>(), new Set<string>()]
  const ride = defineWorkflow('ride', async (flow) => {
    let latest = { stage: 'booked', since: flow.now() }
    flow.answer(tracking, () => latest)
    await flow.step('pay', () => void paid.add(flow.id), { compensate: () => paid.delete(flow.id) })
    for (const [stage, event] of Object.entries(stages)) {
      const isOnTime = await flow.waitFor(event, { timeoutMs: hour })
      latest = { stage: isOnTime ? stage : `never ${stage}`, since: flow.now() }
      if (!isOnTime) throw refuse(latest.stage)
    }
    await flow.sleep(day)
    await flow.step('survey', () => void surveyed.add(flow.id))
  })
  const { start, signal, query, result, jump } = await runWorkflows(t, ride)
  const ids = ['a', 'b', 'c']
  const readStages = () =>
    Promise.all(ids.map(async (id) => (await query(ride, id, tracking)).stage))
  for (const [count, id] of ids.entries()) {
    await start(ride, undefined, { id })
    for (const event of Object.values(stages).slice(0, count))
      await signal(ride, id, event, undefined)
  }
  await jump(minute)
  assert.deepEqual(await readStages(), ['booked', 'boarded', 'arrived'])
  assert.equal(paid.size, 3)
  await jump(2 * day)
  await Promise.allSettled(ids.map((id) => result(ride, id)))
  assert.deepEqual(await readStages(), ['never boarded', 'never arrived', 'arrived'])
  assert.ok((await query(ride, 'c', tracking)).since instanceof Date)
  assert.deepEqual([[...paid], [...surveyed]], [['c'], ['c']])
})

it('a transfer can be recalled for a minute, while a page shows its state (nextjs-ecommerce-oneclick)', async (t) => {
  const recalled = workflowEvent('recalled', { mayBeUnused: true })
  const shown = workflowQuery<void, string>('shown')
  const sent: string[] = []
  const transfer = defineWorkflow('transfer', async (flow) => {
    let state = 'recallable'
    flow.answer(shown, () => state)
    state = (await flow.waitFor(recalled, { timeoutMs: minute })) ? 'recalled' : 'final'
    if (state === 'final') await flow.step('send', () => sent.push(flow.id))
  })
  const { start, signal, query, result, jump } = await runWorkflows(t, transfer)
  for (const id of ['rent', 'typo']) await start(transfer, undefined, { id })
  await signal(transfer, 'typo', recalled, undefined)
  assert.equal(await query(transfer, 'typo', shown), 'recalled')
  assert.equal(await query(transfer, 'rent', shown), 'recallable')
  await jump(2 * minute)
  await result(transfer, 'rent')
  assert.equal(await query(transfer, 'rent', shown), 'final')
  assert.deepEqual(sent, ['rent'])
})

it('a tariff that is fetched daily stays readable across new histories (nestjs-exchange-rates)', async (t) => {
  const current = workflowQuery<void, number[]>('current')
  let edition = 0
  // Larger than a custom status may be.
  const download = () => Array<number>(2000).fill(++edition)
  const tariff = defineWorkflow('tariff', async (flow, known: number[]): Promise<never> => {
    let fees = known
    flow.answer(current, () => fees)
    for (let round = 0; round < 2; round++) {
      await flow.sleep(day)
      fees = await flow.step('download', download)
    }
    return flow.continueAsNew(fees)
  })
  const { start, query, jump } = await runWorkflows(t, tariff)
  const { id } = await start(tariff, [])
  for (const expected of [1, 2, 3, 4]) {
    await jump(day + minute)
    assert.deepEqual(await query(tariff, id, current), Array(2000).fill(expected))
  }
})
