/** Implements `settee tx check URL`, which tests whether AT and XA mode work on a given server. */
import { randomBytes } from 'node:crypto'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { connectionRemedy, parseAddress } from './database-address.ts'
import { openMysqlScratch } from './mysql-scratch.ts'
import { openPostgresScratch } from './postgres-scratch.ts'
import type { Scratch } from './scratch.ts'
import { runSuites, type SuiteOptions } from './suites.ts'

/** The options of {@link checkDatabase}. */
export interface CheckOptions extends Omit<SuiteOptions, 'report'> {
  /** Receives each line of the report: a label such as `FAIL`, and a message. */
  readonly report?: SuiteOptions['report']
}

/**
 * Tests the modes in a new schema of the database at `address`, and always tries to remove that
 * schema. The report never contains the password.
 *
 * @returns whether all modes work and the schema was removed.
 * @throws SETTEE_TX_BAD_OPTION for an invalid URL, or if its driver is not installed.
 */
export async function checkDatabase(address: string, options: CheckOptions): Promise<boolean> {
  const { isPostgres, url, hidePassword } = parseAddress(address)
  const print = options.report
  const report: SuiteOptions['report'] = (label, message) => print?.(label, hidePassword(message))
  const name = `settee_check_${randomBytes(6).toString('hex')}`
  const openScratch = isPostgres ? openPostgresScratch : openMysqlScratch
  const scratch = openScratch(url, name)
  const reportFailure = (message: string) => (error: unknown) => {
    report('FAIL', `${message}: ${messageOf(error)}`)
    return false
  }
  const doAllModesWork = await runChecks(scratch, name, { ...options, report }).catch(
    reportFailure('no verdict'),
  )
  return scratch
    .remove()
    .then(() => doAllModesWork, reportFailure(`the schema ${name} may be left; drop it manually`))
}

async function runChecks(scratch: Scratch, name: string, options: SuiteOptions): Promise<boolean> {
  const { modes, report } = options
  const { server, values } = await scratch.describe().catch(rethrowWithAdvice(connectionRemedy))
  const settings = scratch.settings.filter(([setting]) => values.has(setting))
  report(
    'server',
    [server, ...settings.map(([setting]) => `${setting}=${values.get(setting)}`)].join(', '),
  )
  for (const [setting, riskyValues, advice] of settings) {
    const value = values.get(setting)!
    if (riskyValues?.test(value) === true) report('warning', `with ${setting}=${value} ${advice}`)
  }
  const advice = `the check needs a primary, and ${scratch.grant}; with --tables it only reads`
  await scratch.create(modes).catch(rethrowWithAdvice(advice))
  report('scratch', `${name}, until the check ends`)
  const workingModes = await runSuites(scratch, options)
  const verdicts = modes.map(
    (mode) => `${mode} ${workingModes.includes(mode) ? 'works' : 'does not work'}`,
  )
  report('verdict', `${server}: ${verdicts.join(', ')}`)
  return workingModes.length === modes.length
}

function rethrowWithAdvice(remedy: string): (cause: unknown) => never {
  return (cause) => {
    throw isSetteeError(cause) ? cause : new Error(`${messageOf(cause)}; ${remedy}`, { cause })
  }
}
