import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Run } from '../client/run.ts'
import type { JobOptions } from '../core/options.ts'
import { hourMs, TestCluster, startAt } from '../../test/support/server/cluster.ts'

const hourly = { cron: '0 * * * *', catchUp: 'all' } as const

async function startCluster() {
  const cluster = await TestCluster.start()
  const seen: string[] = []
  const handle = ({ idempotencyKey, shardCount }: Run<unknown>) =>
    void seen.push(`${idempotencyKey} of ${shardCount}`)
  const deploy = async (id: string, shards: Required<JobOptions>['shards']) => {
    await cluster.addWorker(id, {
      pay: [{ ...hourly, shards, next: ['mail'] }, handle],
      mail: [{ shards }, handle],
    })
    await cluster.pass(3000)
  }
  const runsOf = async (work: () => Promise<unknown>) => {
    await work()
    await cluster.pass(3000)
    return seen.splice(0).sort()
  }
  const nextHour = () => runsOf(() => cluster.jump(hourMs))
  const replay = () => runsOf(() => cluster.scheduler.catalog.replay('pay', startAt + 1))
  return { cluster, deploy, runsOf, nextHour, replay }
}

for (const [before, after] of [
  [2, 4],
  [4, 1],
  [3, 'all'],
  ['all', 3],
  ['all', 'all'],
] as const) {
  it(`a replayed time and its next job keep their shards when ${before} become ${after}`, async () => {
    const { deploy, nextHour, replay } = await startCluster()
    await deploy('old', before)
    const first = await nextHour()
    await deploy('new', after)
    const second = await nextHour()
    assert.notEqual(first.length, second.length)
    assert.deepEqual(await replay(), [...first, ...second].sort())
    assert.equal((await nextHour()).length, second.length)
  })
}

it('the shard count of a time outlives the history, a restart and a change during the replay', async () => {
  const { cluster, deploy, runsOf, nextHour } = await startCluster()
  await deploy('old', 2)
  const first = await nextHour()
  await deploy('new', 3)
  cluster.scheduler.state.ended.clear()
  const second = await nextHour()
  await cluster.scheduler.catalog.pause('pay')
  await cluster.scheduler.catalog.replay('pay', startAt + 1)
  await cluster.scheduler.catalog.edit('pay', { shards: 5 })
  await cluster.restart()
  const replayed = await runsOf(() => cluster.scheduler.catalog.resume('pay', true))
  assert.deepEqual(replayed, [...first, ...second].sort())
})

it('a replay is refused where the number of workers of a time may be forgotten', async () => {
  const { cluster, deploy, nextHour, replay } = await startCluster()
  await deploy('old', 'all')
  for (let hour = 0; hour < 11; hour++) await nextHour()
  cluster.scheduler.state.ended.get('pay')!.shift()
  await assert.rejects(replay(), /how many shards job "pay" had before 2027-01-04T02:00:00.000Z/)
})

/** The first run of `mail` for a time has no shard count yet, because `mail` has no worker. */
async function startWithWaitingStep() {
  const cluster = await TestCluster.start()
  const counts: number[] = []
  const addMailer = (id: string) =>
    cluster.addWorker(id, { mail: [{ shards: 'all' }, (run) => void counts.push(run.shardCount)] })
  await cluster.addWorker('payer', { pay: [{ ...hourly, next: ['mail'] }, () => {}] })
  const mailer = await addMailer('gone')
  await cluster.pass(3000)
  await mailer.stop()
  cluster.scheduler.leave('gone')
  await cluster.jump(hourMs)
  assert.equal(cluster.firingsOf('mail')[0]!.runs[0]!.shardCount, 0)
  return { cluster, catalog: cluster.scheduler.catalog, counts, addMailer }
}

it('a time that is replayed before its first run has started gets the same shards in both', async () => {
  const { cluster, catalog, counts, addMailer } = await startWithWaitingStep()
  await catalog.pause('pay')
  await catalog.replay('pay', startAt + 1)
  await addMailer('first')
  await addMailer('second')
  await catalog.resume('pay', true)
  await cluster.pass(3000)
  assert.deepEqual(counts, [1, 1])
})

it('a time that waits for its workers when the shard count changes keeps its count beyond the history', async () => {
  const { cluster, catalog, counts, addMailer } = await startWithWaitingStep()
  await catalog.edit('mail', { shards: 3 })
  await addMailer('first')
  await cluster.pass(3000)
  cluster.scheduler.state.ended.clear()
  await catalog.replay('pay', startAt + 1)
  await cluster.pass(3000)
  assert.deepEqual(counts, [1, 1])
})

/** Keeps records from becoming durable, except when the test calls `flush`, until `release`. */
function holdFlushes({ journal }: TestCluster) {
  const flush = journal.flush.bind(journal)
  journal.flush = () => {}
  const release = (): void => {
    journal.flush = flush
    flush()
  }
  return { flush, release }
}

it('a replay records the count of a split that is still being written', async () => {
  const { cluster, deploy, runsOf } = await startCluster()
  await deploy('old', 'all')
  const { flush, release } = holdFlushes(cluster)
  await cluster.jump(hourMs)
  flush()
  await cluster.pass(0)
  await deploy('new', 'all')
  const replaying = cluster.scheduler.catalog.replay('pay', startAt + 1)
  release()
  await runsOf(() => replaying)
  const counts = cluster.firingsOf('pay').map(({ runs }) => runs.length)
  assert.deepEqual(counts, [1, 1])
})

it('an edit records the count of a firing that is split while the edit waits', async () => {
  const cluster = await TestCluster.start()
  const { catalog } = cluster.scheduler
  const options = { ...hourly, shards: 'all', overlap: 'beside', concurrency: 1 } as const
  const firstRun = Promise.withResolvers<void>()
  const addWorker = (id: string) =>
    cluster.addWorker(id, { pay: [options, () => firstRun.promise] })
  await addWorker('old')
  for (let hour = 0; hour < 2; hour++) await cluster.jump(hourMs)
  const { flush, release } = holdFlushes(cluster)
  await cluster.jump(hourMs)
  // A change of the schedule waits for the third firing. Meanwhile the second one is split.
  const editing = catalog.edit('pay', { cron: '0 0-5 * * *', shards: 3 })
  await addWorker('new')
  firstRun.resolve()
  await cluster.pass(0)
  flush()
  await cluster.pass(0)
  release()
  await editing
  await cluster.pass(3000)
  await catalog.replay('pay', startAt + 1)
  await cluster.pass(3000)
  const firings = cluster.firingsOf('pay').filter((one) => one.scheduledAt === startAt + 2 * hourMs)
  assert.deepEqual(
    firings.map(({ runs }) => runs.length),
    [2, 2],
  )
})

it('a time that becomes due while a replay writes the counts of a follow-up job fires once', async () => {
  const { cluster, deploy, runsOf, nextHour } = await startCluster()
  const { catalog } = cluster.scheduler
  await deploy('old', 'all')
  await nextHour()
  // This records the counts of `pay`, so the replay has only those of `mail` to write.
  await catalog.edit('pay', { shards: 1 })
  const { release } = holdFlushes(cluster)
  const replaying = catalog.replay('pay', startAt + 1)
  await cluster.jump(hourMs)
  release()
  await runsOf(() => replaying)
  const hours = cluster.firingsOf('mail').map(({ scheduledAt }) => (scheduledAt - startAt) / hourMs)
  assert.deepEqual(
    hours.sort((one, other) => one - other),
    [1, 1, 2],
  )
})

it('a time that is due when a replay has written the counts fires once', async () => {
  const { cluster, deploy, runsOf, nextHour } = await startCluster()
  const { catalog } = cluster.scheduler
  await deploy('old', 'all')
  await nextHour()
  await catalog.pause('pay')
  await nextHour()
  // The pause ends in the record that has the counts, before the replay moves the cursor.
  await runsOf(() => Promise.all([catalog.replay('pay', startAt + 1), catalog.resume('pay', true)]))
  const hours = cluster.firingsOf('pay').map(({ scheduledAt }) => (scheduledAt - startAt) / hourMs)
  assert.deepEqual(
    hours.sort((one, other) => one - other),
    [1, 1, 2],
  )
})

it('a time that has waited for a replay fires if the replay fails', async () => {
  const { cluster, deploy, runsOf, nextHour } = await startCluster()
  const { catalog } = cluster.scheduler
  await deploy('old', 'all')
  await nextHour()
  await catalog.pause('pay')
  await nextHour()
  await runsOf(() =>
    Promise.all([
      catalog.resume('pay', true),
      assert.rejects(catalog.replay('pay', startAt + 1), { code: 'SETTEE_JOB_CONFLICT' }),
    ]),
  )
  const hours = cluster.firingsOf('pay').map(({ scheduledAt }) => (scheduledAt - startAt) / hourMs)
  assert.deepEqual(
    hours.sort((one, other) => one - other),
    [1, 2],
  )
})
