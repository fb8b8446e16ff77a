/**
 * Measures a workflow of three empty steps on Settee, Restate, DBOS and Temporal, and what a step
 * costs in Settee's long workflows. The words select cases and systems. See bench/README.md.
 */
import { casesOf, createReport, type BenchOptions, type Row } from '@settee/bench'
import { compareSystems, requests, threeSteps } from './workflow/comparison.ts'
import { measureLongWorkflows } from './workflow/long-workflows.ts'
import { startSystem, systemNames } from './workflow/systems.ts'
import { measureWaiting } from './workflow/waiting/waiting.ts'

const loads = ['32', '1']
const longCases = ['steps', 'sleeps']
const usualCases = [...loads, 'request', ...longCases]

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('workflow', options)
  if (options.cases?.includes('waiting')) {
    await measureWaiting(report, options)
    return report.rows()
  }
  if (options.cases?.includes('search')) {
    // `--against` runs the other cases with releases that have no attributes.
    await (await import('./workflow/search.ts')).measureSearch(report, options)
    return report.rows()
  }
  const words = casesOf(options, [...usualCases, 'waiting', 'search', ...systemNames], usualCases)
  const named = (all: readonly string[]): string[] => all.filter((one) => words.includes(one))
  const cases = words.every((one) => systemNames.includes(one)) ? usualCases : named(usualCases)

  const inFlights = loads.filter((one) => cases.includes(one)).map(Number)
  if (inFlights.length > 0) {
    await using stack = new AsyncDisposableStack()
    const chosen = named(systemNames).length > 0 ? named(systemNames) : systemNames
    const systems = []
    // Every ratio refers to Settee, so it always runs.
    for (const name of new Set(['settee', ...chosen])) systems.push(await startSystem(stack, name))
    await compareSystems(threeSteps, report, systems, inFlights, options)
  }
  if (cases.includes('request')) {
    await using stack = new AsyncDisposableStack()
    const systems = [await startSystem(stack, 'settee')]
    if (named(systemNames).length === 0 || words.includes('restate'))
      systems.push(await startSystem(stack, 'restate'))
    await compareSystems(requests, report, systems, loads.map(Number), options)
  }
  for (const name of longCases.filter((one) => cases.includes(one)))
    await measureLongWorkflows(report, name === 'sleeps', options)
  return report.rows()
}
