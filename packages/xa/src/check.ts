/** What is behind `settee tx check URL`: do AT and XA mode work on this very server? */
import { randomBytes } from 'node:crypto'
import { unescape } from 'node:querystring'
import { isSetteeError, messageOf } from '@settee/kit'
import { badOption } from '@settee/tx/resource'
import { openMysqlScratch } from './check/mysql-scratch.ts'
import { openPostgresScratch } from './check/postgres-scratch.ts'
import type { Scratch } from './check/scratch.ts'
import { runSuites, type CheckOptions } from './check/suites.ts'

export type { CheckOptions } from './check/suites.ts'

/**
 * Tries the modes in a new schema of the database at `address`, and removes that whatever happens.
 * No line of the report has the password.
 * @returns whether all of them work, and nothing is left.
 * @throws SETTEE_TX_BAD_OPTION for what is no such URL, or when its driver is not installed.
 */
export async function checkDatabase(address: string, options: CheckOptions): Promise<boolean> {
  const url = URL.parse(address)
  // With a bare / ? or # in it, parts of the password would pass for port and database.
  if (
    url === null ||
    !/^(?:postgres|postgresql|mysql|mariadb):$/.test(url.protocol) ||
    (url.username === '' && address.includes('@')) ||
    /%(?![\da-f]{2})/i.test(address)
  ) {
    throw badOption('the URL must be postgres://… or mysql://…, its password percent-encoded')
  }
  const secrets = [url.password, unescape(url.password), ...url.searchParams.getAll('password')]
  const say: CheckOptions['say'] = (word, sentence) =>
    options.say(
      word,
      secrets.filter(Boolean).reduce((text, secret) => text.replaceAll(secret, '***'), sentence),
    )
  const name = `settee_check_${randomBytes(6).toString('hex')}`
  const scratch = (url.protocol.startsWith('p') ? openPostgresScratch : openMysqlScratch)(url, name)
  const fail = (sentence: string) => (error: unknown) => {
    say('FAIL', `${sentence}: ${messageOf(error)}`)
    return false
  }
  const works = await judge(scratch, name, { ...options, say }).catch(fail('no verdict'))
  return scratch.remove().then(() => works, fail(`${name} may be left; drop it by hand`))
}

async function judge(scratch: Scratch, name: string, options: CheckOptions): Promise<boolean> {
  const { modes, say } = options
  const { server, values } = await scratch
    .describe()
    .catch(advise('look at host, port, user and TLS in the URL'))
  const settings = scratch.settings.filter(([setting]) => values.has(setting))
  say(
    'server',
    [server, ...settings.map(([setting]) => `${setting}=${values.get(setting)}`)].join(', '),
  )
  for (const [setting, risky, advice] of settings) {
    const value = values.get(setting)!
    if (risky?.test(value) === true) say('warning', `with ${setting}=${value} ${advice}`)
  }
  await scratch.create().catch(advise(`the check needs a primary, and ${scratch.grant}`))
  say('scratch', `${name}, until the check ends`)
  const working = await runSuites(scratch, options)
  const verdicts = modes.map(
    (mode) => `${mode} ${working.includes(mode) ? 'works' : 'does not work'}`,
  )
  say('verdict', `${server}: ${verdicts.join(', ')}`)
  return working.length === modes.length
}

function advise(fix: string): (cause: unknown) => never {
  return (cause) => {
    throw isSetteeError(cause) ? cause : new Error(`${messageOf(cause)}; ${fix}`, { cause })
  }
}
