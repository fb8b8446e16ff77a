/**
 * Measures durable global transactions over the wire, 64 at a time: begin, 0 or 2 AT branches with
 * one lock each, commit, and phase two. The coordinator runs in its own process, and only its CPU
 * time is counted. Every response is sent after its fdatasync.
 *
 * The case `pause` measures the longest event-loop stall while a coordinator with
 * 1,000,000 open transactions (20,000 when quick) saves a snapshot. Its peers run without a
 * snapshot, and with one encoded in the main thread. Goal: at most 20 ms more than without.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  casesOf,
  createReport,
  measure,
  startProcess,
  type BenchOptions,
  type Report,
  type Row,
} from '@settee/bench'
import { connectLoad } from './tx/load.ts'
import { measureLoads } from './tx/loads.ts'
import type { Pauses } from './tx/snapshot-pause.ts'
import manifest from '../package.json' with { type: 'json' }

const inFlight = 64
const { version } = manifest
const cases = [
  [0, 'plain'],
  [0, 'unarchived'],
  [0, 'observed'],
  [2, 'plain'],
  [2, 'unarchived'],
  [2, 'observed'],
] as const
const systems = {
  plain: 'settee',
  unarchived: 'settee, without the archive',
  observed: 'settee, everything observed',
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('tx', options)
  const measurements = { modes: measureModes, loads: measureLoads, pause: measurePauses }
  const chosen = casesOf(options, Object.keys(measurements))
  for (const [name, measureCase] of Object.entries(measurements))
    if (chosen.includes(name)) await measureCase(options, report)
  return report.rows()
}

async function measureModes(options: BenchOptions, report: Report): Promise<void> {
  for (const [branchCount, mode] of cases) {
    const folder = await mkdtemp(join(tmpdir(), 'settee-bench-tx-'))
    const coordinator = await startProcess(
      new URL('./tx/coordinator-process.ts', import.meta.url),
      [folder, mode],
    )
    const load = await connectLoad(String(coordinator.ready))
    const figures = await measure(
      {
        inFlight,
        start: (done) => load.transaction(branchCount, done),
        processes: [coordinator],
        ownCpu: false,
      },
      options,
    )
    load.close()
    await coordinator.stop()
    await rm(folder, { recursive: true })
    report.add({
      case: `${branchCount} branches`,
      system: systems[mode],
      version,
      ours: mode === 'plain',
      figures,
    })
  }
}

async function measurePauses({ quick }: BenchOptions, report: Report): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'settee-bench-tx-'))
  const script = new URL('./tx/snapshot-pause.ts', import.meta.url)
  const child = await startProcess(script, [folder, quick ? '20000' : '1000000'])
  await child.stop()
  await rm(folder, { recursive: true })
  const { besideMs, noneMs, inThreadMs } = child.ready as Pauses
  const add = (system: string, maxPauseMs: number, ours = false): void =>
    report.add({ case: 'snapshot pause', system, version, ours, figures: { maxPauseMs } })
  add('settee', besideMs, true)
  add('no snapshot', noneMs)
  add('in the main thread', inThreadMs)
}
