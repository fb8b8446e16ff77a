/** What Settee costs an application that uses it beside a web framework. */
import { casesOf, createReport, type BenchOptions, type Row } from '@settee/bench'
import { adapterCases, measureAdapters } from './boot/adapters.ts'

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('boot', options)
  const cases = casesOf(options, adapterCases)
  await measureAdapters(
    adapterCases.filter((name) => cases.includes(name)),
    report,
    options,
  )
  return report.rows()
}
