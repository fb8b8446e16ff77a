import assert from 'node:assert/strict'
import { test } from 'node:test'
import { choosePlans } from './plans.ts'

async function choose(name: string, ...words: string[]): Promise<string[]> {
  const plans = await choosePlans(name, words)
  return plans.flatMap((plan) => plan.cases.map((one) => `${plan.workloadName} ${one.inFlight}`))
}

test('the words choose workloads and the operations in flight', async () => {
  assert.deepEqual(await choose('scheduler'), ['single 64', 'single 1', 'bulk 1'])
  assert.deepEqual(await choose('scheduler', '64'), ['single 64'])
  assert.deepEqual(await choose('at', '1'), ['postgres 1'])
  assert.deepEqual(await choose('at', 'mysql-keys'), ['mysql-keys 64', 'mysql-keys 1'])
})

test('a refusal lists the choices', async () => {
  await assert.rejects(choose('rpc'), /no load for "rpc"; choose one of: at, mq, saga,/)
  await assert.rejects(
    choose('tx', 'modes'),
    /no case "modes"; choose one of: empty, empty-postgres, 64, 1/,
  )
  await assert.rejects(choose('scheduler', 'bulk', '64'), /in flight: 1$/)
})
