/**
 * The cost of AT mode in the application and in the database: one UPDATE by primary key in its own
 * global transaction, up to the deletion of its undo log. The peers are the same UPDATE on the bare
 * driver, a floor, and Seata's Java client with the same coordinator and database.
 */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { casesOf, createReport, fromAsync, measure, startProcess } from '@settee/bench'
import type { BenchOptions, Figures, Finding, Report, Row } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import { familyCpuUsOf } from '@settee/bench/usage'
import { createTx } from '@settee/tx'
import { databases, rowCount, type Database, type Turn, type Update } from './at/databases.ts'
import { javaClientVersion, startJavaAtClient } from './at/java-client.ts'
import { RoundTripCounter } from './at/round-trips.ts'
import manifest from '../package.json' with { type: 'json' }

const databaseNames = Object.keys(databases)
const loadNames = ['1', '16']
const ours = { system: 'settee', version: manifest.version, ours: true } as const

interface System {
  readonly names: Omit<Finding, 'case' | 'figures'>
  /** The warm-up before the first round of each load. */
  readonly warmUpMs: number
  measureTurn(turn: Turn): Promise<Figures>
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('at', options)
  const cases = casesOf(options, [...databaseNames, ...loadNames, 'no-java'], databaseNames)
  const choose = (all: string[]): string[] =>
    all.some((one) => cases.includes(one)) ? all.filter((one) => cases.includes(one)) : all
  for (const name of choose(databaseNames)) {
    await using stack = new AsyncDisposableStack()
    const folder = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-at-'))).path
    const program = new URL('tx/coordinator-process.ts', import.meta.url)
    const coordinator = stack.adopt(await startProcess(program, [folder]), (one) => one.stop())
    const address = String(coordinator.ready)
    const database = await databases[name]!(stack, folder)
    const roundTripsPerOp = await countRoundTrips(stack, address, database)
    report.add({
      case: `1 UPDATE on ${database.name}, in series`,
      ...ours,
      figures: { roundTripsPerOp },
    })
    await using application = openApplication(address, database, database.server.port)
    const systems = listNodeSystems(application.update, database, options)
    if (!cases.includes('no-java')) systems.push(await startJava(stack, address, database))
    for (const inFlight of choose(loadNames))
      await compare(report, options, database, systems, Number(inFlight))
  }
  return report.rows()
}

function openApplication(
  address: string,
  database: Database,
  port: number,
): AsyncDisposable & { readonly update: Update } {
  const tx = createTx({ applicationId: 'bench', address })
  const update = database.openAt(tx, port)
  return {
    update: (id) => tx.run({ name: 'bench' }, () => update(id)),
    [Symbol.asyncDispose]: () => tx.close(),
  }
}

async function countRoundTrips(
  stack: AsyncDisposableStack,
  address: string,
  database: Database,
): Promise<number> {
  const counter = new RoundTripCounter()
  const coordinatorPort = await counter.relay(stack, Number(address.split(':').at(-1)))
  const databasePort = await counter.relay(stack, database.server.port)
  await using application = openApplication(`127.0.0.1:${coordinatorPort}`, database, databasePort)
  let id = 0
  const count = await counter.count(() => application.update(++id))
  await waitForCleanUp(database)
  return count
}

function listNodeSystems(atUpdate: Update, database: Database, options: BenchOptions): System[] {
  const { driver, bareUpdate, floorUpdate } = database
  const all: [System['names'], Update][] = [
    [ours, atUpdate],
    [{ system: driver, version: 'bare', ours: false }, bareUpdate],
  ]
  if (floorUpdate)
    all.push([{ system: 'floor', version: process.version, ours: false }, floorUpdate])
  let id = 0
  return all.map(([names, update]) => {
    const start = fromAsync(() => update((id = (id % rowCount) + 1)))
    return { names, warmUpMs: 4000, measureTurn: (turn) => measure({ ...turn, start }, options) }
  })
}

async function startJava(
  stack: AsyncDisposableStack,
  address: string,
  database: Database,
): Promise<System> {
  const client = stack.adopt(await startJavaAtClient(address, database), (one) => one.stop())
  return {
    names: { system: 'seata-all in Java', version: javaClientVersion, ours: false },
    // A JVM compiles its code much later than V8.
    warmUpMs: 50_000,
    measureTurn: (turn) => client.measure(turn),
  }
}

async function compare(
  report: Report,
  { quick }: BenchOptions,
  database: Database,
  systems: readonly System[],
  inFlight: number,
): Promise<void> {
  const load = {
    inFlight,
    settled: () => waitForCleanUp(database),
    databaseCpuUs: () => familyCpuUsOf(database.server.pid),
  }
  for (const one of systems.toReversed())
    await one.measureTurn({ ...load, warmUpMs: quick ? 1000 : one.warmUpMs, durationMs: 300 })
  const all = await inCountedTurns(systems, quick ? 1 : 5, async (one) => {
    await database.vacuum?.()
    return one.measureTurn({ ...load, warmUpMs: 300, durationMs: 1500 })
  })
  const name = `1 UPDATE on ${database.name}, ${inFlight} in flight`
  for (const [{ names }, rounds] of all) addRounds(report, { case: name, ...names }, rounds)
}

async function waitForCleanUp(database: Database): Promise<void> {
  const deadlineMs = performance.now() + 60_000
  while (await database.hasUndoLogs()) {
    if (performance.now() > deadlineMs) throw new Error('Undo logs are left after a minute.')
    await sleep(300)
  }
}
