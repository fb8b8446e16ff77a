import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCluster } from '../../test/support/server/cluster.ts'
import type { Ticket } from '../protocol/worker-api.ts'

const job = 'workflow:cart@1'

async function startCluster() {
  const cluster = await TestCluster.start()
  const worker = await cluster.addWorker('ann', { [job]: [{}, () => {}] })
  const tickets: Ticket[] = []
  worker.inspectors.set(job, (ticket) => tickets.push(ticket))
  const { scheduler } = cluster
  const { inspections } = scheduler.histories
  const request = { job, id: 'a', texts: ['one', 'two'], untilMs: scheduler.steadyMs + 10_000 }
  const ask = () => inspections.ask(inspections.listWorkers(job)[0]!, request)
  return { cluster, inspections, tickets, ask }
}

it('an inspection writes nothing, and only its worker can read and answer it', async () => {
  const { cluster, inspections, tickets, ask } = await startCluster()
  const flushCount = await cluster.countFlushes(async () => {
    const answer = ask()
    await cluster.pass(0)
    const { key } = tickets[0]!
    assert.equal(inspections.read('bob', key, 0), undefined)
    assert.deepEqual(inspections.read('ann', key, 1), { texts: ['two'], textCount: 2 })
    for (const worker of ['bob', 'ann']) inspections.answer(worker, key, worker)
    assert.equal(await answer, 'ann')
    assert.equal(inspections.read('ann', key, 0), undefined)
  })
  assert.deepEqual([flushCount, tickets.length], [0, 1])
})

for (const cause of ['its worker leaves', 'its time is up', 'the scheduler stops']) {
  it(`an inspection that was taken ends without an answer when ${cause}`, async () => {
    const { cluster, inspections, tickets, ask } = await startCluster()
    const [taken, ignored] = [ask(), ask()]
    await cluster.pass(0)
    inspections.read('ann', tickets[0]!.key, 0)
    await cluster.pass(3000)
    assert.equal(
      await Promise.race([taken.then(() => 'taken'), ignored.then(() => 'ignored')]),
      'ignored',
    )
    if (cause === 'its worker leaves') cluster.scheduler.leave('ann')
    else await (cause === 'its time is up' ? cluster.pass(8000) : cluster.scheduler.stop())
    assert.equal(await taken, undefined)
  })
}

it('an XXL-Job executor, or a worker without the right to run the job, is not asked', async () => {
  const { cluster, inspections } = await startCluster()
  await cluster.addWorker('denied', { [job]: [{}, () => {}] })
  const { members } = cluster.scheduler.roster
  const handlers = [{ name: '*', concurrency: 1, options: '', payload: '' }]
  await cluster.scheduler.workerApiOf('xxl').join({ ...members.get('denied')!.profile!, handlers })
  members.get('denied')!.rights = () => new Error('denied')
  cluster.scheduler.reviewRights()
  assert.deepEqual(
    inspections.listWorkers(job).map(({ id }) => id),
    ['ann'],
  )
})
