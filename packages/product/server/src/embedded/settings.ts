/**
 * The settings of an embedded control plane. They are those of `settee server`, with the prefix
 * `--embedded.` or `SETTEE_EMBEDDED_`.
 */
import { bootError, readConfig } from '@settee/boot/internal'
import { environmentName, Secret, type ConfigSchema } from '@settee/kit/internal'

/** The flags and variables of one application. */
export interface Sources {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
}

const flagPrefix = '--embedded.'
const variablePrefix = 'SETTEE_EMBEDDED_'

/**
 * Separates the control plane's flags and variables, and removes their prefix.
 * @param ownKeys the application's settings, which may have the same prefix.
 */
export function splitSources(
  { argv, env }: Sources,
  ownKeys: readonly string[],
): {
  readonly application: Sources
  readonly controlPlane: Sources
} {
  const hasPrefix = (flag: string): boolean =>
    flag.startsWith(flagPrefix) && !ownKeys.includes(flag.slice(2).split('=')[0]!)
  // An application has no positional arguments, so one that follows a flag is its value.
  const isOfControlPlane = (argument: string, index: number): boolean =>
    argument.startsWith('--')
      ? hasPrefix(argument)
      : index > 0 && hasPrefix(argv[index - 1]!) && !argv[index - 1]!.includes('=')
  const ownNames = ownKeys.map(environmentName)
  const variables = Object.entries(env)
  const prefixed = variables.filter(
    ([name]) => name.startsWith(variablePrefix) && !ownNames.includes(name),
  )
  // The control plane needs the variables of a proxy, but must not export under the application's name.
  const general = variables.filter(([name]) => !/^(SETTEE|OTEL)_/.test(name))
  return {
    application: {
      argv: argv.filter((argument, index) => !isOfControlPlane(argument, index)),
      env: Object.fromEntries(variables.filter((variable) => !prefixed.includes(variable))),
    },
    controlPlane: {
      argv: argv.filter(isOfControlPlane).map((one) => one.replace(/^--embedded\./, '--')),
      env: Object.fromEntries([
        ...general,
        ...prefixed.map(([name, text]) => [name.replace(variablePrefix, 'SETTEE_'), text] as const),
      ]),
    },
  }
}

/**
 * Returns the text of each setting that a flag, a variable or the settings file gives, by key.
 * Values of the type `json` are left out.
 */
export function readGivenSettings(
  schema: ConfigSchema,
  sources: Sources,
): ReadonlyMap<string, string> {
  const config = readWithoutDefaults(schema, sources)
  const texts = Object.keys(schema).map((key): [string, string] => {
    const value = config[key]
    if (value instanceof Secret) return [key, value.reveal()]
    const isScalar =
      typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
    return [key, isScalar ? String(value) : '']
  })
  return new Map(texts.filter(([, text]) => text !== ''))
}

function readWithoutDefaults(
  schema: ConfigSchema,
  { argv, env }: Sources,
): Readonly<Record<string, unknown>> {
  const withoutDefaults = Object.entries(schema).map(([key, setting]) => [
    key,
    { ...setting, default: undefined, defaultFrom: undefined },
  ])
  return readConfig(Object.fromEntries(withoutDefaults) as ConfigSchema, argv, env)
}

/** Adds a flag for each entry of the option `embeddedSettings` that the sources do not override. */
export function addDefaults(
  schema: ConfigSchema,
  sources: Sources,
  defaults: unknown = {},
): Sources {
  const isRecord = typeof defaults === 'object' && defaults !== null && !Array.isArray(defaults)
  const entries = isRecord ? Object.entries(defaults).filter(([, one]) => one !== undefined) : []
  if (!isRecord || entries.some(([, one]) => !/^(string|number|boolean)$/.test(typeof one))) {
    const message = `embeddedSettings must be an object of strings, numbers and booleans, such as { 'http.port': 7100 }`
    throw bootError('SETTEE_BOOT_BAD_OPTION', message)
  }
  if (entries.length === 0) return sources
  const config = readWithoutDefaults(schema, sources)
  const isUnset = (key: string): boolean => {
    const value = config[key]
    if (value instanceof Secret) return value.isEmpty
    return key === 'config' ? value === '' : value === undefined
  }
  const flags = entries.flatMap(([key, value]) => (isUnset(key) ? `--${key}=${value}` : []))
  return { ...sources, argv: [...flags, ...sources.argv] }
}

/** The application is a client of its control plane, so both must have the same of these. */
export const sharedKeys: readonly string[] = [
  'token',
  'token-file',
  'tls.cert',
  'tls.key',
  'tls.ca',
  'tls.name',
]

/** Prefixes every flag and variable, also a misspelt one. Other messages need `FlagNames`. */
export function addPrefixes(message: string): string {
  const isShared = (name: string): boolean => /^(token|tls|help$)/i.test(name)
  return message
    .replaceAll(/(?<![\w-])--([a-z][\w.-]*)/g, (flag, key: string) =>
      isShared(key) ? flag : flagPrefix + key,
    )
    .replaceAll(/\bSETTEE_(\w+)/g, (variable, name: string) =>
      isShared(name) ? variable : variablePrefix + name,
    )
    .replace('--help lists', 'settee server --help lists')
}
