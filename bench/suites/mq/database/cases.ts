/** The case `database`. Further words select its parts and systems. See bench/README.md. */
import { casesOf, type BenchOptions, type Report } from '@settee/bench'
import { compareSystems, comparisons } from './comparison.ts'
import { measureGrowth } from './growth.ts'

const allCases = [...comparisons.keys(), 'steady', 'backlog']
/** `settee` embeds the control plane, and `settee-server` runs it in a process of its own. */
const ours = ['settee', 'settee-server']
const peers = ['pg-boss', 'graphile-worker']

export async function measureDatabase(report: Report, options: BenchOptions): Promise<void> {
  const words = casesOf(options, ['database', ...allCases, ...ours, ...peers])
  const choose = (all: readonly string[], usual = all): readonly string[] =>
    all.some((one) => words.includes(one)) ? all.filter((one) => words.includes(one)) : usual
  const cases = choose(allCases)
  const compared = cases.filter((name) => comparisons.has(name))
  // Every ratio refers to Settee, so it always runs.
  const systems = [...choose(ours, ['settee']), ...choose([...ours, ...peers], peers)]
  if (compared.length > 0) await compareSystems(report, [...new Set(systems)], compared, options)
  if (compared.length < cases.length)
    await measureGrowth(report, cases.includes('backlog'), options)
}
