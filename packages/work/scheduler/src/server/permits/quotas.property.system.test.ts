/** Jobs in two partitions and two processes use a random limit, while partitions are killed and cut off. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom, sleep } from '@settee/kit/internal'
import { PartitionedCluster, findId } from '../../../test/support/server/partitioned.ts'
import { addHolder } from '../../../test/support/server/permit-holder.ts'
import { defineLimit, limitKeyHeader, type Rate } from '../../protocol/limit.ts'

/** The clocks of the partitions advance in steps of this length, one after the other. */
const stepMs = 250
const seedCount = 20

function checkRate(times: readonly number[], { count, periodMs }: Rate): void {
  for (let i = count; i < times.length; i++) {
    const spanMs = times[i]! - times[i - count]!
    assert.ok(spanMs >= periodMs - stepMs, `${count + 1} starts in ${spanMs} of ${periodMs} ms`)
  }
}

async function simulate(seed: number): Promise<void> {
  const random = createSeededRandom(seed)
  const pick = <Item>(...items: Item[]): Item => items[random.u32() % items.length]!
  const rates = [
    { count: pick(2, 5), periodMs: pick(1000, 3000) },
    { count: pick(6, 20), periodMs: pick(10_000, 20_000) },
  ]
  const ratePerKey = { count: pick(1, 3), periodMs: pick(1500, 6000) }
  const concurrency = pick(1, 3, 100)
  const limit = defineLimit('bank', { concurrency, rate: rates, ratePerKey })
  const all = new PartitionedCluster()
  await all.grow(2)
  const { clock, cut } = all.clusters[0]!
  const starts: { key: string; atMs: number }[] = []
  let [runningCount, peakCount, wantedCount] = [0, 0, 0]
  const work = async (key: string): Promise<void> => {
    starts.push({ key, atMs: clock.monotonic() })
    peakCount = Math.max(peakCount, ++runningCount)
    await sleep(pick(1, 1, 600, 3000), clock)
    runningCount--
  }
  for (const cluster of all.clusters)
    await cluster.addWorker('ann', { mail: [{ limit }, (run) => work(run.payload as string)] })
  const holders = ['bob', 'eve'].map((id) => addHolder(all.clusters[0]!, id))
  await all.pass(1000)
  const addWork = async (key: string, index: number): Promise<unknown> => {
    const id = findId('mail', [index], `${++wantedCount}-`)
    const trace = JSON.stringify({ [limitKeyHeader]: key })
    if (pick(true, false))
      return all.clusters[index]!.call('mail', { id, trace, payload: `"${key}"` })
    return void holders[index]!.acquire(limit, key).then((permit) =>
      work(key).then(() => permit.release()),
    )
  }
  for (let step = 0; step < 160; step++) {
    if (step < 100 && step % 10 < 3) await addWork(pick('a', 'a', 'b', 'c'), pick(0, 1))
    const fault = random.u32() % 50
    if (fault < 2) await all.restart(fault)
    else if (fault === 2) all.refused.add('module')
    else if (fault === 3) cut.add(pick('bob', 'eve'))
    if (step % 20 === 19) for (const faults of [all.refused, cut]) faults.clear()
    await all.pass(stepMs)
  }
  for (let second = 0; second < 400 && starts.length < wantedCount; second++) await all.pass(1000)
  await all.pass(9000)
  assert.equal(starts.length, wantedCount)
  assert.ok(peakCount <= concurrency, `${peakCount} have run at once`)
  const timesOf = (some: typeof starts): number[] => some.map(({ atMs }) => atMs)
  for (const rate of rates) checkRate(timesOf(starts), rate)
  for (const ofKey of Map.groupBy(starts, ({ key }) => key).values())
    checkRate(timesOf(ofKey), ratePerKey)
  for (const { scheduler } of all.clusters) assert.equal(scheduler.permits.size, 0)
  assert.equal(all.clusters[0]!.scheduler.state.quotas.get('bank')?.openCounts.size ?? 0, 0)
}

for (let seed = 1; seed <= seedCount; seed++)
  it(`no window has more starts than its count, and all work runs: seed ${seed}`, () =>
    simulate(seed))
