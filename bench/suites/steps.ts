/**
 * Measures everyday operations in this checkout, and in turns with it in another one:
 *
 *     npm run bench -- steps purchase 1 ../settee-before
 *
 * The words choose the workloads, the operations in flight (default 1), and an installed checkout to
 * compare with. A word with a slash is that checkout.
 */
import { resolve } from 'node:path'
import { casesOf, createReport, startProcess } from '@settee/bench'
import type { BenchOptions, Figures, NodeProcess, Row } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import manifest from '../package.json' with { type: 'json' }

/** Many turns can show a difference of a few per cent on a noisy machine. */
const shortRounds = { roundCount: 21, durationMs: 800 }
/** A purchase has long rounds, because each ends with a wait of 3 s for absent couriers. */
const workloads = {
  purchase: { title: 'purchase', roundCount: 3, durationMs: 6000 },
  message: { title: 'message in a transaction', roundCount: 7, durationMs: 2000 },
  postgres: { title: '3 statements on PostgreSQL', ...shortRounds },
  'postgres-keys': { title: '3 statements with keys on PostgreSQL', ...shortRounds },
  mysql: { title: '3 statements on MySQL', ...shortRounds },
  'mysql-keys': { title: '3 statements with keys on MySQL', ...shortRounds },
}
const loadModule = new URL('steps/load-process.ts', import.meta.url)

export async function run(options: BenchOptions): Promise<Row[]> {
  const { true: otherRoots = [], false: cases = [] } = Object.groupBy(options.cases ?? [], (word) =>
    String(word.includes('/')),
  )
  const words = casesOf({ ...options, cases }, [...Object.keys(workloads), '1', '64'], [])
  const choose = (all: string[], usual: string[]): string[] =>
    all.some((one) => words.includes(one)) ? all.filter((one) => words.includes(one)) : usual
  const checkouts = [
    { root: resolve(import.meta.dirname, '../..'), system: 'settee', ours: true },
    ...otherRoots.map((root) => ({ root: resolve(root), system: root, ours: false })),
  ]
  const report = createReport('steps', options)
  for (const name of choose(Object.keys(workloads), ['purchase', 'message'])) {
    const { title, roundCount, durationMs } = workloads[name as keyof typeof workloads]
    await using stack = new AsyncDisposableStack()
    const systems: { system: string; ours: boolean; load: NodeProcess }[] = []
    for (const { root, ...names } of checkouts) {
      const load = await startProcess(loadModule, [root, name])
      stack.defer(() => load.ask('stop').then(() => load.stop()))
      systems.push({ ...names, load })
    }
    await Promise.all(systems.map(({ load }) => load.ask('warmUp', options)))
    for (const inFlight of choose(['1', '64'], ['1']).map(Number)) {
      const turn = { inFlight, durationMs: options.quick ? 500 : durationMs }
      const all = await inCountedTurns(systems, options.quick ? 1 : roundCount, ({ load }) =>
        load.ask<Figures>('measure', turn, options),
      )
      const names = { case: `${title}, ${inFlight} in flight`, version: manifest.version }
      for (const [{ system, ours }, rounds] of all)
        addRounds(report, { ...names, system, ours }, rounds)
    }
  }
  return report.rows()
}
