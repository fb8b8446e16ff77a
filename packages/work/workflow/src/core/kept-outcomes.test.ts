import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { drive, nothing } from '../../test/support/driven-workflow.ts'
import { defineWorkflow } from '../client/define.ts'

const undoable = { compensate: nothing }
const retry = { order: 'retry', key: 'hold#1', by: 'ada' } as const

it('a retry gives each concurrent branch the key that it had, in whatever order the steps end', async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = createSeededRandom(seed)
    let payees: string[] = []
    const run = await drive((flow) => {
      const seen: string[] = (payees = [])
      const pay = async (name: string) => {
        await flow.step('hold', nothing, undoable)
        await flow.sleep(name.length)
        seen.push(name)
        await flow.step('pay', nothing)
      }
      return Promise.all(['ada', 'grace', 'bo', 'edsger'].map(pay))
    })
    const finish = async (failingKey?: string) => {
      for (let round = 0; round < 100 && run.ending === 'running'; round++) {
        const key = [...run.instance.running][random.u32() % run.instance.running.size]
        if (key !== undefined) await run.end(key, key === failingKey ? 'failed' : 'succeeded')
        await run.advance(random.u32() % 4)
      }
    }
    await finish('pay#3')
    const before = [...payees]
    await run.send({ ...retry, failedKey: 'pay#3' })
    await finish()
    assert.deepEqual([run.ending, payees.slice(0, before.length)], ['succeeded', before])
    const payments = run.calls.filter((key) => key.startsWith('pay')).toSorted()
    assert.equal(payments.join(), 'pay#1,pay#2,pay#3,pay#3,pay#4')
  }
})

it('a retry keeps the winner of a race, and the failure of a child that the code has handled', async () => {
  const card = defineWorkflow('card', async () => {})
  const run = await drive(async (flow) => {
    await flow.step('hold', nothing, undoable)
    const quote = flow.step('quote', nothing, undoable).then(() => 'quoted')
    await flow.step((await Promise.race([quote, flow.sleep(10)])) ?? 'listed', nothing)
    await flow.child(card, undefined).catch(() => flow.step('invoice', nothing))
    await flow.step('ship', nothing)
  })
  await run.end('hold#1')
  await run.advance(10)
  for (const key of ['quote#1', 'listed#1']) await run.end(key)
  await run.endChild('child(card)#1', { status: 'failed' })
  await run.end('invoice#1')
  await run.end('ship#1', 'failed')
  for (const key of ['quote#1!undo', 'hold#1!undo']) await run.end(key)
  run.calls.length = 0
  await run.send({ ...retry, failedKey: 'ship#1' })
  for (const key of run.calls) await run.end(key)
  assert.deepEqual([run.calls, run.ending], [['hold#1', 'ship#1'], 'succeeded'])
  assert.equal(run.instance.history.find('child(card)#1')!.round, 0)
})
