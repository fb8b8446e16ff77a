/** `settee dbproxy audit -- COMMAND`: what becomes of the statements of a test suite. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { auditVariable, readAudit, renderAudit, verdicts } from '@settee/dbproxy/proxy'
import { describeConfig, messageOf, parseConfig } from '@settee/kit'
import { cliError } from '../errors.ts'
import { fail, print } from '../terminal.ts'

const usage = 'settee dbproxy audit [--fail-on refused|cross|scatter] -- COMMAND…'

const options = {
  'fail-on': {
    type: 'string',
    default: '',
    summary: 'Exits with 1 for such a statement or a worse one: scatter, cross, refused.',
  },
} as const

export const auditHelp: string = `Runs a command, such as your tests, and lists the statements that read several
shards, write to several, or are refused, in each sharded pool or proxy that it
starts. Exits as the command does, and with 1 when no statement was seen.

Usage: ${usage}

${describeConfig(options)}`

export async function runAudit(argv: readonly string[]): Promise<void> {
  const split = argv.indexOf('--')
  const [command, ...words] = split === -1 ? [] : argv.slice(split + 1)
  if (command === undefined) throw cliError('SETTEE_CLI_USAGE', `usage: ${usage}`)
  // Without the environment, whose settings are those of the command.
  const { config, positional } = parseConfig(options, { argv: argv.slice(0, split) })
  const least = (verdicts as readonly string[]).indexOf(config['fail-on'])
  if (positional.length > 0 || (config['fail-on'] !== '' && least < 1)) {
    throw cliError('SETTEE_CLI_USAGE', `usage: ${usage}`)
  }
  await using folder = await mkdtempDisposable(join(tmpdir(), 'settee-audit-'))
  const file = join(folder.path, 'findings')
  await writeFile(file, '')
  const code = await run(command, words, file)
  const audit = await readAudit(file)
  const isEmpty = verdicts.every((verdict) => audit.counts[verdict] === 0)
  const found = least < 1 ? [] : verdicts.slice(least).filter((one) => audit.counts[one] > 0)
  if (!isEmpty) print(`\n${renderAudit(audit)}`)
  const problems = [
    code !== 0 && `${command} has failed, so not all of its statements may have run`,
    isEmpty &&
      'no statement was seen, so nothing is known: the command must use sharded() or start ' +
        `the proxy itself, and pass ${auditVariable} on to the processes that do`,
    !audit.isComplete &&
      'not all statements could be recorded; audit a part of the tests at a time',
    found.length > 0 && `--fail-on ${config['fail-on']} is met by: ${found.join(', ')}`,
  ].filter((problem) => problem !== false)
  for (const problem of problems) fail(problem)
  if (problems.length > 0) process.exitCode = code || 1
}

async function run(command: string, words: readonly string[], file: string): Promise<number> {
  const env = { ...process.env, [auditVariable]: file }
  const child = spawn(command, words, { stdio: 'inherit', env })
  // Ctrl-C reaches the command by itself; what was seen until then is still told.
  process.once('SIGINT', () => {}).once('SIGTERM', () => child.kill())
  try {
    const [code] = (await once(child, 'exit')) as [number | null]
    return code ?? 1
  } catch (error) {
    throw cliError('SETTEE_CLI_USAGE', `${command} cannot be run: ${messageOf(error)}`)
  }
}
