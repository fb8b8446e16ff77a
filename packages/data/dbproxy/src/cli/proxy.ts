/**
 * `settee dbproxy`, with `explain`, `check` and `move`. All read the same settings, so that one file or
 * environment serves them all.
 */
import { createControlPlaneAddresses, openAdmission, processSettings } from '@settee/boot/internal'
import { runUntilStopped, type RunningApp } from '@settee/boot/internal'
import { booleanOption, onStopSignal, print, usageError } from '@settee/boot/internal/cli'
import { readToken } from '@settee/boot/internal/token-files'
import { parseConfig, readTextFile, systemClock } from '@settee/kit/internal'
import type { Config, ConfigSchema } from '@settee/kit/internal'
import { createProxyApp, dialectOf, explain, findRules } from '../proxy.ts'
import { loadDialect, proxySettings, runCheck, runMove, type ProxySettings } from '../proxy.ts'

const { rules, shards, replicas } = proxySettings
const configFile = {
  type: 'string',
  default: '',
  summary: 'A JSON or YAML file with settings.',
} as const

const explainOptions = {
  dialect: {
    type: 'string',
    default: '',
    summary: 'postgres or mysql. Default: the dialect of --shards, or else postgres.',
  },
} as const

const moveOptions = {
  back: booleanOption('Move the tables back to the shards in "from".'),
  finish: booleanOption('End the move where the tables are now. This cannot be undone.'),
  status: booleanOption('Show the progress, and change nothing.'),
}

/** The options that matter for each command. They also accept all other settings of the proxy. */
export const explainHelpOptions: ConfigSchema = {
  rules,
  ...explainOptions,
  url: processSettings.url,
}
export const checkHelpOptions: ConfigSchema = { rules, shards, replicas }
export const moveHelpOptions: ConfigSchema = { rules, shards, replicas, ...moveOptions }

export function listProxyOptions(): ConfigSchema {
  return createProxyApp().settings
}

export async function runProxy(argv: readonly string[]): Promise<void> {
  if (argv[0]?.startsWith('-') === false) {
    throw usageError(
      'settee dbproxy takes options, or one of explain, audit, check and move; see its --help',
    )
  }
  await runUntilStopped(createProxyApp(), argv.map(expandFlag), printReadyMessage)
}

/** Expands `--rules` to `--dbproxy.rules`. */
function expandFlag(argument: string): string {
  const [, key = ''] = /^--([\w-]+)(=|$)/.exec(argument) ?? []
  const isShort = Object.hasOwn(proxySettings, key) && !Object.hasOwn(processSettings, key)
  return isShort ? `--dbproxy.${argument.slice(2)}` : argument
}

function printReadyMessage({ listeners }: RunningApp): void {
  const { address, protocol } = listeners.find(({ name }) => name === 'dbproxy')!
  const scheme = protocol === 'MySQL' ? 'mysql' : 'postgres'
  const health = listeners.find(({ name }) => name === 'http')!.address
  print(`dbproxy is ready at ${scheme}://USER:PASSWORD@${address}, its health at ${health}/ready`)
}

/** Reads the settings of the proxy together with the options of one command. */
async function readSettings<CommandOptions extends ConfigSchema>(
  commandOptions: CommandOptions,
  argv: readonly string[],
) {
  const schema: ConfigSchema = {
    ...createProxyApp().settings,
    config: configFile,
    ...commandOptions,
  }
  const sources = { argv: argv.map(expandFlag), env: process.env }
  const path = String(parseConfig(schema, sources).config['config'])
  const file = path === '' ? {} : { file: { path, text: readTextFile(path) } }
  const parsed = parseConfig(schema, { ...sources, ...file })
  const config = parsed.config as Config<typeof processSettings> & Config<CommandOptions>
  const entries = Object.keys(proxySettings).map((key) => [key, parsed.config[`dbproxy.${key}`]])
  const settings = Object.fromEntries(entries) as ProxySettings
  async function loadRules() {
    const { admission, url } = await openAdmission(config, systemClock)
    const token = readToken(config)
    const controlPlane = createControlPlaneAddresses(url, token, systemClock, admission)
    return findRules({ controlPlane, admission, token }, settings.rules)
  }
  return { config, settings, positional: parsed.positional, loadRules }
}

export async function runExplain(argv: readonly string[]): Promise<void> {
  const { config, settings, positional, loadRules } = await readSettings(explainOptions, argv)
  const [text, extra] = positional
  if (text === undefined || extra !== undefined) {
    throw usageError("usage: settee dbproxy explain 'SQL' --rules FILE, with the SQL in quotes")
  }
  const name = config.dialect || (dialectOf(settings) ?? 'postgres')
  if (name !== 'postgres' && name !== 'mysql')
    throw usageError('--dialect must be postgres or mysql')
  for (const item of await explain(await loadDialect(name), await loadRules(), text)) {
    if (item.verdict === 'refused') {
      print(`${markPosition(text, item.position ?? 1)}\nrefused: ${item.reason}`)
      process.exitCode = 1
    } else {
      const heading = `${verdictLabels[item.verdict]}: ${item.shards.join(', ')}`
      print([heading, ...item.steps.map((step, index) => `  ${index + 1}. ${step}`)].join('\n'))
    }
  }
}

const verdictLabels = {
  one: 'on one shard',
  scatter: 'reads several shards',
  cross: 'writes several shards',
}

/** The line that contains `position` (counted from 1), with a caret below that character. */
function markPosition(text: string, position: number): string {
  const before = text.slice(0, position - 1).split('\n')
  const line = text.split('\n')[before.length - 1]
  return `${line}\n${before.at(-1)!.replaceAll(/[^\t]/gu, ' ')}^`
}

export async function runKeyCheck(argv: readonly string[]): Promise<void> {
  const { settings, positional, loadRules } = await readSettings({}, argv)
  if (positional.length > 0) throw usageError('usage: settee dbproxy check --rules FILE')
  if (await runCheck(await loadRules(), settings, print))
    print('All unique keys hold across shards.')
  else process.exitCode = 1
}

export async function runMoveStep(argv: readonly string[]): Promise<void> {
  const { config, settings, positional, loadRules } = await readSettings(moveOptions, argv)
  const [step = 'forward', extra] = (['back', 'finish', 'status'] as const).filter(
    (item) => config[item],
  )
  if (extra !== undefined || positional.length > 0) {
    throw usageError('usage: settee dbproxy move --rules FILE [--back | --finish | --status]')
  }
  const stopController = new AbortController()
  const stop = (): void => stopController.abort(new Error('the move was interrupted'))
  onStopSignal(['SIGINT', 'SIGTERM'], stop)
  await runMove(await loadRules(), settings, {
    step,
    onProgress: print,
    signal: stopController.signal,
  })
}
