/** `settee job import`, as a terminal sees it. */
import { wrapText } from '@settee/kit'
import {
  importJobs,
  type Ask,
  type Imported,
  type ImportOptions,
} from '@settee/scheduler/xxl-import'
import { cliError } from '../errors.ts'
import { formatTable } from '../table.ts'
import { lineWidth, print } from '../terminal.ts'

export async function runImport(
  requests: readonly object[],
  ask: Ask,
  isJson: boolean,
): Promise<void> {
  const options = {
    app: '',
    timeZone: '',
    ...requests[0],
    password: process.env['MYSQL_PWD'],
  } as ImportOptions
  if (requests.length > 1 || options.timeZone === '') {
    throw cliError(
      'SETTEE_CLI_USAGE',
      "name one database, and the zone of the admin's JVM, which its tables do not tell: --time-zone Asia/Shanghai",
    )
  }
  const imported = await importJobs(options, ask)
  print(isJson ? JSON.stringify(imported, undefined, 2) : render(imported, options))
  const { length } = imported.filter(({ outcome }) => outcome === 'refused')
  if (length > 0)
    throw cliError('SETTEE_CLI_REFUSED', `${length} of ${imported.length} cannot be taken`)
}

/** Most remarks hold for many jobs, so they are footnotes. */
function render(imported: readonly Imported[], { dryRun, start }: ImportOptions): string {
  if (imported.length === 0) return 'The tables have no such jobs.'
  const notes = [...new Set(imported.flatMap(({ remarks }) => remarks))]
  const markOf = (note: string): string => `[${notes.indexOf(note) + 1}]`
  const rows = imported.map(({ job, outcome, state, remarks }) => [
    job,
    outcome,
    state,
    remarks.map(markOf).join(' '),
  ])
  const advice = start
    ? 'What is active fires here from now on: the admin of XXL-Job must fire it no more.'
    : 'New jobs are paused. When the admin of XXL-Job fires them no more, repeat this with --start.'
  return [
    formatTable(['job', 'outcome', 'state', 'remarks'], rows),
    notes
      .map((note) => `  ${markOf(note)} ${wrapText(note, lineWidth - 8).join('\n      ')}`)
      .join('\n'),
    dryRun ? 'Nothing was changed.' : advice,
  ].join('\n\n')
}
