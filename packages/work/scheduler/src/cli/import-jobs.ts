/** `settee job import`: reads the database of an XXL-Job admin, and adds its jobs. */
import {
  changeOptions,
  cliError,
  connectionOptions,
  defineCommand,
} from '@settee/boot/internal/cli'
import { formatTable, lineWidth, print, usageError } from '@settee/boot/internal/cli'
import type { Command, Fields } from '@settee/boot/internal/cli'
import { readVariable, wrapText, type Methods } from '@settee/kit/internal'
import { ImportRequest, jobApi } from '../api.ts'
import type { Imported, ImportOptions } from '../xxl/import/import.ts'

export const importCommand: Command = defineCommand({
  words: 'job import',
  summary: 'Import the jobs of an XXL-Job admin from its MySQL database, as paused jobs.',
  request: ImportRequest,
  options: { ...changeOptions, ...connectionOptions },
  async run({ requests: [request], client, isJson }) {
    const password = readVariable('MYSQL_PWD')
    const options = { app: '', timeZone: '', ...request, password } as ImportOptions
    if (options.timeZone === '') {
      throw usageError(
        "give the time zone of the admin's JVM, which is not stored in its tables: --time-zone Asia/Shanghai",
      )
    }
    const { importJobs } = await import('../xxl/import/import.ts')
    const methods: Methods = jobApi.methods
    const results = await importJobs(options, (name, fields) =>
      client.call(methods[name]!, fields as Fields),
    )
    print(isJson ? JSON.stringify(results, undefined, 2) : render(results, options))
    const { length } = results.filter(({ outcome }) => outcome === 'refused')
    if (length === 0) return
    throw cliError('SETTEE_CLI_REFUSED', `${length} of ${results.length} jobs cannot be imported`)
  },
})

/** Most remarks apply to many jobs, so they are numbered footnotes. */
function render(results: readonly Imported[], { dryRun, start }: ImportOptions): string {
  if (results.length === 0) return 'The tables have no such jobs.'
  const notes = [...new Set(results.flatMap(({ remarks }) => remarks))]
  const footnoteMarkerOf = (note: string): string => `[${notes.indexOf(note) + 1}]`
  const rows = results.map(({ job, outcome, state, remarks }) => [
    job,
    outcome,
    state,
    remarks.map(footnoteMarkerOf).join(' '),
  ])
  const advice = start
    ? 'Settee now fires the active jobs. Stop them in the XXL-Job admin, or they will run twice.'
    : 'New jobs are paused. Stop them in the XXL-Job admin, then repeat this command with --start.'
  return [
    formatTable(['job', 'outcome', 'state', 'remarks'], rows),
    notes
      .map(
        (note) => `  ${footnoteMarkerOf(note)} ${wrapText(note, lineWidth - 8).join('\n      ')}`,
      )
      .join('\n'),
    dryRun ? 'Nothing was changed.' : advice,
  ].join('\n\n')
}
