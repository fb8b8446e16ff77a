/**
 * What grows with the number of messages. The node of `steady` is also the control of `backlog`: it
 * has taken as many messages and remembers as many ids, but all of them were consumed.
 */
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import { peakMiBOf } from '@settee/bench/usage'
import type { Load, Sent } from './application.ts'
import { finishDeferredWork, startSystem, type System } from './systems.ts'

const sampleCount = 100
const partCount = 5
/** Retention replaces the log every 20 s and not every three days, so autovacuum must keep pace. */
const postgresArgs = ['--autovacuum_naptime=2s']
/** With indexes, TOAST tables and dead rows. The database has only Settee's tables. */
const sizeSql = 'SELECT sum(pg_total_relation_size(relid)) AS size FROM pg_stat_user_tables'

export async function measureGrowth(
  report: Report,
  withBacklog: boolean,
  { quick }: BenchOptions,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const count = quick ? 5000 : 1_000_000
  const control = await startSystem(stack, 'settee-server', { postgresArgs })
  await measureSteadyLoad(report, control, count)
  if (!withBacklog) return
  const system = await startSystem(stack, 'settee-server', { postgresArgs, retentionSize: '16GiB' })
  await system.application.ask('startConsumer')
  await send(system, { inFlight: 1, minCount: 1 })
  await system.application.ask('stopConsumer')
  report.add({ ...system.label, case: 'new node', figures: await readSizes(system) })
  await send(system, { inFlight: 64, minCount: count })
  const title = `backlog of ${count.toLocaleString('en')}`
  const sides = [
    { ...control, title: `no backlog after ${count.toLocaleString('en')}` },
    { ...system, title },
  ]
  for (const side of sides)
    report.add({ ...side.label, case: side.title, figures: await readSizes(side) })
  const load = { inFlight: 1, minCount: quick ? 10 : 500 }
  for (const [side, rounds] of await inCountedTurns(sides, 9, (one) => send(one, load)))
    addRounds(report, { ...side.label, case: `${side.title}, one send` }, rounds)
  report.add({ ...system.label, case: `${title}, reading`, figures: await readBacklog(system) })
  await readBacklog(control)
}

/** Reports the largest size of the tables in each part of the load. Only autovacuum cleans them. */
async function measureSteadyLoad(report: Report, system: System, count: number): Promise<void> {
  await system.application.ask('startConsumer')
  const sizesMiB: number[] = []
  for (let part = 1; part <= partCount; part++) {
    let tablesMiB = 0
    const startMs = performance.now()
    for (let sample = 0; sample < sampleCount / partCount; sample++) {
      await send(system, { inFlight: 64, minCount: count / sampleCount, maxPerSecond: 12_000 })
      tablesMiB = Math.max(tablesMiB, await readTablesMiB(system))
    }
    sizesMiB.push(tablesMiB)
    const opsPerSecond = ((count / partCount) * 1000) / (performance.now() - startMs)
    const title = `steady load, up to ${((count * part) / partCount).toLocaleString('en')}`
    report.add({ ...system.label, case: title, figures: { opsPerSecond, tablesMiB } })
  }
  await system.application.ask('stopConsumer')
  const growth = (sizesMiB.at(-1)! / sizesMiB.at(-3)!).toFixed(2)
  console.log(`target mq, steady load: ${growth} of the size after 60 % of the load; at most 1.10`)
}

async function readBacklog(system: System): Promise<Figures> {
  const [beforeUs, startMs] = [system.cpuUs(), performance.now()]
  const count = await system.application.ask<number>('startConsumer')
  return {
    opsPerSecond: (count * 1000) / (performance.now() - startMs),
    cpuUsPerOp: (system.cpuUs() - beforeUs) / count,
    peakMiB: peakMiBOf(system.node!.pid),
  }
}

async function send({ application }: System, load: Load): Promise<Figures> {
  const { count: _, ...figures } = await application.ask<Sent>('send', load)
  return figures
}

async function readSizes(system: System): Promise<Figures> {
  await finishDeferredWork(system)
  return {
    ...(await system.node!.ask<Figures>('memory')),
    peakMiB: peakMiBOf(system.node!.pid),
    tablesMiB: await readTablesMiB(system),
  }
}

async function readTablesMiB({ database }: System): Promise<number> {
  return Number((await database.query<{ size: string }>(sizeSql)).rows[0]!.size) / 2 ** 20
}
