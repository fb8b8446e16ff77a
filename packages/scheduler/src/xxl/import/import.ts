/**
 * `settee job import`. It runs in the process of the command, so the password of the database never
 * reaches the control plane, and that sees changes such as a person makes.
 */
import { isSetteeError } from '@settee/kit'
import type { Edited, JobDetail, JobList } from '../../api.ts'
import { checkName } from '../../core/options.ts'
import { zoneOf } from '../../time/zones.ts'
import { readRows, type Row } from './tables.ts'
import { translate, type Translation } from './translate.ts'

/** What {@link importJobs} takes; `settee job import --help` explains each. */
export interface ImportOptions {
  readonly database: string
  readonly password: string | undefined
  readonly timeZone: string
  readonly prefix: string
  /** Empty takes all. */
  readonly app: string
  readonly start: boolean
  readonly overwrite: boolean
  readonly dryRun: boolean
}

/** What became of a job of XXL-Job, or would in a dry run. */
export interface Imported {
  readonly job: string
  readonly outcome: 'added' | 'same' | 'kept' | 'overwritten' | 'refused'
  readonly state: 'paused' | 'active' | ''
  readonly remarks: readonly string[]
}

/** Calls a method of the scheduler's API. A refusal has `details.status`. */
export type Ask = (method: string, request: Readonly<Record<string, unknown>>) => Promise<unknown>

/** May be repeated, also after it broke off. Throws SETTEE_JOB_BAD_OPTION, _REFUSED, and what `ask` does. */
export async function importJobs(options: ImportOptions, ask: Ask): Promise<Imported[]> {
  const { database, password, timeZone, prefix, app } = options
  zoneOf(timeZone)
  checkName('--prefix', prefix)
  const rows = await readRows(database, password)
  const names = new Map<string, string>()
  for (const row of rows) names.set(row['id']!, await nameOf(row, prefix, ask))
  const imported: Imported[] = []
  for (const [index, one] of translate(rows, names, timeZone).entries()) {
    if (app !== '' && rows[index]!['app_name'] !== app) continue
    try {
      imported.push(await bring(one, options, ask))
    } catch (error) {
      if (!isSetteeError(error) || error.details?.['status'] === undefined) throw error
      imported.push({ job: one.job, outcome: 'refused', state: '', remarks: [error.message] })
    }
  }
  return imported
}

/** That of an earlier import holds, or a job whose handler was renamed would be there twice. */
async function nameOf(
  { id, executor_handler: handler }: Row,
  prefix: string,
  ask: Ask,
): Promise<string> {
  const match = `${prefix}-${id}-`
  const { items } = (await ask('list', { match })) as JobList
  const fresh =
    match + (handler?.trim() || 'script').slice(0, 80).replaceAll(/[^\p{L}\p{N}_.:-]/gu, '_')
  return items.find(({ job }) => job.startsWith(match))?.job ?? fresh
}

async function bring(
  one: Translation,
  { start, overwrite, dryRun }: ImportOptions,
  ask: Ask,
): Promise<Imported> {
  const { job, definition: values, remarks } = one
  if (values === undefined) return { job, outcome: 'refused', state: '', remarks }
  const starts = start && !one.isStopped
  const { version, changes } = (await ask('declare', { job, values, dryRun: true })) as Edited
  if (version === 0) {
    await ask('add', { job, ...values, paused: !starts, dryRun })
    return { job, outcome: 'added', state: starts ? 'active' : 'paused', remarks }
  }
  if (overwrite && changes.length > 0)
    await ask('declare', { job, values, ifVersion: version, dryRun })
  const { isPaused } = (await ask('show', { job })) as JobDetail
  // The admin has fired the times of this pause.
  if (isPaused && starts && !dryRun) await ask('resume', { job, drop: true })
  const state = isPaused && !starts ? 'paused' : 'active'
  if (changes.length === 0) return { job, outcome: 'same', state, remarks }
  if (overwrite) return { job, outcome: 'overwritten', state, remarks }
  const differs = `it differs here in ${changes.map(({ key }) => key).join(', ')}; --overwrite takes that of XXL-Job`
  return { job, outcome: 'kept', state, remarks: [...remarks, differs] }
}
