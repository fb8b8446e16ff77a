import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defineWorkflow, workflowQuery, workflowRequest } from '../src/index.ts'
import { runWorkflows } from './support/workflow-app.ts'

const spend = workflowRequest<number, number>('spend')
const balance = workflowQuery<void, number>('balance')
const wallet = defineWorkflow('wallet', async (flow, left: number) => {
  flow.handle(spend, (cents) => (left -= cents))
  await flow.waitUntil(() => left === 0)
})

it('refuses a call that would pay twice or never, and stores nothing', async (t) => {
  const { request, query, signal, signalWithStart } = await runWorkflows(t, wallet)
  const pay = (options: unknown) => request(wallet, 'ada', spend, 1, options as never)
  const orStart = { input: 10, ifEnded: 'restart' }
  assert.equal(await pay({ requestId: 'a', orStart }), 9)
  await assert.rejects(pay({ orStart: { ...orStart, requestId: 'a' } }), /beside orStart/)
  await assert.rejects(pay(42), /must be an object: \{ requestId/)
  await assert.rejects(pay({ orStart: 10 }), /must be an object: \{ input/)
  await assert.rejects(query(wallet, 'ada', balance, undefined, 1 as never), /must be an object/)
  await assert.rejects(signal(wallet, 'ada', spend, 1), /is a request, not an event/)
  const starting = signalWithStart(wallet, 'ada', balance, undefined, { input: 10 })
  await assert.rejects(starting, /is a query, not an event/)
  assert.equal(await pay({}), 8)
})
