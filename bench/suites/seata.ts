/**
 * Compares Settee's coordinator with the Seata server under the same load and protocol, in turns:
 * global transactions with 0 and 2 AT branches of one lock each, at 1, 64 and 256 in flight. Only
 * the coordinator's CPU time is counted, including phase two, which Seata starts up to a second
 * after its response. Settee responds after its flush; Seata uses its default file store, which
 * responds before it. Seata is measured both with its default log of every transaction and without
 * it. With 1 in flight, a bare Node program shows the cost of the flushes and round trips alone.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { casesOf, createReport, measure, startProcess } from '@settee/bench'
import type { BenchOptions, BenchProcess, Figures, Report, Row } from '@settee/bench'
import { startEchoFloor } from '@settee/bench/echo-floor'
import { addRounds, inTurns, nameFailure } from '@settee/bench/rounds'
import { buildSeataServer } from '../../interop/suites/seata/seata-server.ts'
import { connectBareLoad } from './seata/bare-load.ts'
import { seataServerVersion, startJavaServer } from './seata/java-server.ts'
import { connectLoad, type Load } from './tx/load.ts'
import manifest from '../package.json' with { type: 'json' }

interface Case {
  readonly branchCount: number
  readonly inFlight: number
}

interface Coordinator {
  readonly names: { readonly system: string; readonly version: string; readonly ours: boolean }
  readonly process: BenchProcess
  readonly load: Load
  readonly maxInFlight: number
  readonly log: (() => string) | undefined
}

const loadNames = ['1', '64', '256']

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('seata', options)
  await compareCoordinators(report, casesOf(options, loadNames).map(Number), options)
  return report.rows()
}

async function compareCoordinators(
  report: Report,
  loads: readonly number[],
  options: BenchOptions,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const coordinators = await startCoordinators(stack)
  // A JVM needs more than 10 s of load until its code is compiled.
  for (const one of coordinators) {
    const warmUp = { branchCount: 2, inFlight: Math.min(64, one.maxInFlight) }
    const isJava = one.names.version === seataServerVersion
    const durationMs = options.quick ? 1000 : isJava ? 12_000 : 3000
    await nameFailure(one, () => measureCase(one, warmUp, durationMs))
  }
  for (const load of [0, 2].flatMap((branchCount) =>
    loads.map((inFlight) => ({ branchCount, inFlight })),
  )) {
    const able = coordinators.filter(({ maxInFlight }) => load.inFlight <= maxInFlight)
    const durationMs = options.quick ? 500 : load.inFlight === 1 ? 2000 : 4000
    const all = await inTurns(able, options, (one) => measureCase(one, load, durationMs))
    const name = `${load.branchCount} branches, ${load.inFlight} in flight`
    for (const [{ names }, figures] of all)
      addRounds(report, { case: name, ...names, figures: {} }, figures)
  }
}

async function startCoordinators(stack: AsyncDisposableStack): Promise<Coordinator[]> {
  // The build blocks this process. A coordinator closes a connection without heartbeats after 15 s.
  buildSeataServer()
  const folder = await mkdtemp(join(tmpdir(), 'settee-bench-seata-'))
  stack.defer(() => rm(folder, { recursive: true }))
  const coordinators: Coordinator[] = []
  async function add(
    names: Coordinator['names'],
    started: BenchProcess & Partial<Pick<Coordinator, 'log'>>,
    isBare = false,
  ): Promise<void> {
    stack.defer(() => started.stop())
    const load = await (isBare ? connectBareLoad : connectLoad)(String(started.ready))
    stack.defer(() => load.close())
    const maxInFlight = isBare ? 1 : Infinity
    coordinators.push({ names, process: started, load, maxInFlight, log: started.log })
  }
  await add(
    { system: 'settee', version: manifest.version, ours: true },
    await startProcess(new URL('./tx/coordinator-process.ts', import.meta.url), [folder, 'plain']),
  )
  const preallocate = { sizeBytes: 64 * 2 ** 20, writeBytes: 64 * 2 ** 20 }
  for (const waitsIn of ['thread pool', 'event loop'] as const) {
    const mode = waitsIn === 'event loop' ? 'blocking' : waitsIn
    const names = { system: `bare Node, ${mode}`, version: process.version, ours: false }
    const log = { flush: 'O_DSYNC', waitsIn, preallocate } as const
    await add(names, await startEchoFloor(join(folder, `${mode}.log`), log), true)
  }
  for (const isQuiet of [false, true]) {
    const system = isQuiet ? 'seata-server, only warnings logged' : 'seata-server'
    await add({ system, version: seataServerVersion, ours: false }, await startJavaServer(isQuiet))
  }
  return coordinators
}

function measureCase(
  { load, process }: Coordinator,
  { branchCount, inFlight }: Case,
  durationMs: number,
): Promise<Figures> {
  return measure(
    {
      inFlight,
      start: (done) => load.transaction(branchCount, done),
      processes: [process],
      ownCpu: false,
      settled: () => load.settled(),
      warmUpMs: 500,
      durationMs,
    },
    { quick: false },
  )
}
