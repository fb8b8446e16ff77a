/** Parses the flags of a command together with the `SETTEE_*` variables. */
import { usageError } from '@settee/boot/internal/cli'
import { parseConfig, type Config, type ConfigSchema } from '@settee/kit/internal'
import { createControlPlane, standaloneServerKeys } from '@settee/server/internal'
import { selectVariables } from './embedded-variables.ts'

export interface ParsedOptions {
  readonly options: Config<ConfigSchema>
  readonly positional: readonly string[]
}

export function parseOptions(schema: ConfigSchema, argv: readonly string[]): ParsedOptions {
  // List the settings of the control plane, so that the variables of a server on the same machine
  // are not reported as misspelt options of this command.
  const { settings } = createControlPlane()
  const otherKeys = [...Object.keys(settings), ...standaloneServerKeys]
  // These two variables describe this machine, and must not fill the fields `zone` and `labels` of
  // a request.
  const { SETTEE_ZONE: _zone, SETTEE_LABELS: _labels, ...env } = process.env
  const isChange = 'why' in schema
  // Node replaces invalid UTF-8 in an argument, and a change would store the replacement character.
  if (isChange && argv.some((argument) => argument.includes('\ufffd'))) {
    throw usageError('an argument is not UTF-8; set the terminal to that encoding')
  }
  // After `--`, a name such as `--help` is not a flag.
  const flagsEnd = argv.includes('--') ? argv.indexOf('--') : argv.length
  const { config, positional } = parseConfig(schema, {
    argv: argv.slice(0, flagsEnd),
    env: selectVariables(schema, env),
    otherKeys,
  })
  checkStrictFlags(schema, argv.slice(0, flagsEnd), config)
  // With --offline a command contacts no control plane, so nothing goes into the change log.
  if (isChange && config['by'] === '' && config['offline'] !== true) {
    throw usageError('the change log needs your name; give it with --by NAME')
  }
  return { options: config, positional: [...positional, ...argv.slice(flagsEnd + 1)] }
}

/** An empty flag counts as absent, and a repeated one replaces the first. Both would widen a filter. */
function checkStrictFlags(
  schema: ConfigSchema,
  argv: readonly string[],
  config: Config<ConfigSchema>,
): void {
  for (const [key, setting] of Object.entries(schema)) {
    if (!('isStrict' in setting)) continue
    const { length } = argv.filter((one) => one === `--${key}` || one.startsWith(`--${key}=`))
    if (length > 1 || (length === 1 && config[key] === ''))
      throw usageError(`give --${key} once, with a value. ${setting.summary}`)
  }
}
