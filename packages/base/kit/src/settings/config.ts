/**
 * Configuration from one schema and one parser. A key names the command-line flag, the environment
 * variable and the place in a file: `tx.store.dir` = `--tx.store.dir` = `SETTEE_TX_STORE_DIR` =
 * `{"tx":{"store":{"dir":…}}}`. The precedence is flag, environment, file, default. Nothing else in
 * Settee reads the environment. Unknown names are refused in every source, because an ignored
 * setting could be a security setting.
 */
import { readVerdict, type StandardSchema } from '../contracts/contract.ts'
import { defineErrors, messageOf, type ErrorFactory } from '../errors.ts'
import { parseDataFile, parseExactJson, type AnchoredDataFile } from '../files/data.ts'
import { isFields, Literal, resolveLiterals } from '../files/literal.ts'
import { nearestOf } from '../text/nearest.ts'
import { Secret } from './secret.ts'
import { durationMsOf, durationUnits, formatScaled, sizeBytesOf, sizeUnits } from './units.ts'
import { readVariable, type Variables } from './variables.ts'
import { describeEntries } from '../text/wrap-text.ts'

/** The error codes of settings, each with its meaning and whether it is retryable. */
export const configErrors = {
  SETTEE_CONFIG_UNKNOWN_KEY: { retryable: false, summary: 'The option does not exist.' },
  SETTEE_CONFIG_BAD_VALUE: { retryable: false, summary: 'An option has an invalid value.' },
} as const

const configError: ErrorFactory<keyof typeof configErrors> = defineErrors(configErrors)

interface SettingBase {
  /** One sentence for `--help` and the reference. */
  readonly summary: string
  /** Whether it can be changed while the process runs. Default false. */
  readonly isDynamic?: boolean
  /** The key of another option, whose value is used when this option is not given. */
  readonly defaultFrom?: string
  /** The value is a list with spaces between its items, and each repeated flag adds to it. */
  readonly isRepeatable?: boolean
  /** A further check of the value, such as a range. It must validate synchronously. */
  readonly schema?: StandardSchema<unknown>
}
/** One option. */
export type Setting =
  /** `urls` are HTTP addresses, comma-separated; an empty text counts as not given. */
  | (SettingBase & { readonly type: 'string' | 'urls'; readonly default: string })
  /** A token or password, whose value is never printed. */
  | (SettingBase & { readonly type: 'secret'; readonly default: '' })
  | (SettingBase & { readonly type: 'boolean'; readonly default: boolean })
  /** For lists, objects and fractions. The schema determines the value's type. */
  | (SettingBase & {
      readonly type: 'json'
      readonly default: unknown
      readonly schema: StandardSchema<unknown>
    })
  | (SettingBase & {
      /** `port` is 0 to 65535; `durationMs` takes 500ms, 10s, 5m; `sizeBytes` takes 4KiB, 64MiB. */
      readonly type: 'integer' | 'port' | 'durationMs' | 'sizeBytes'
      readonly default: number
      /** A duration may also be `forever`, which is read as 10,000 years. */
      readonly allowsForever?: boolean
    })

/**
 * The base of a listener's address setting; add a summary. It defaults to `--host`, or loopback.
 */
export const hostSetting = { type: 'string', default: '127.0.0.1', defaultFrom: 'host' } as const

/** The settings of a program or a module, by key. */
export type ConfigSchema = Readonly<Record<string, Setting>>

type ValueOf<SettingType extends Setting> = SettingType['type'] extends 'string' | 'urls'
  ? string
  : SettingType['type'] extends 'secret'
    ? Secret
    : SettingType['type'] extends 'boolean'
      ? boolean
      : SettingType extends { readonly type: 'json'; readonly schema: StandardSchema<infer Value> }
        ? Value
        : number

/** The typed values of the settings in a schema. */
export type Config<Schema extends ConfigSchema> = {
  readonly [Key in keyof Schema]: ValueOf<Schema[Key]>
}

/** The places from which settings are read: arguments, environment variables and a file. */
export interface ConfigSources {
  /** Arguments after the command, such as `--tx.port 8091` or `--tx.port=8091`. */
  readonly argv?: readonly string[]
  readonly env?: Readonly<Record<string, string | undefined>>
  readonly file?: ConfigFile
  /**
   * Keys that other code reads from the same environment, so their variables are not refused as
   * unknown. Default none.
   */
  readonly otherKeys?: readonly string[]
}

/**
 * The path and content of a JSON or YAML file. The caller reads the file, because
 * {@link parseConfig} does not access the disk.
 */
export interface ConfigFile {
  readonly path: string
  readonly text: string
}

/** The values of the settings, and the remaining arguments. */
export interface ParsedConfig<Schema extends ConfigSchema> {
  readonly config: Config<Schema>
  /** The arguments that are not flags, in order. */
  readonly positional: readonly string[]
}

/**
 * Reads configuration from flags, environment and file.
 *
 * @throws SETTEE_CONFIG_UNKNOWN_KEY, SETTEE_CONFIG_BAD_VALUE; both messages say how to fix the
 *   problem.
 */
export function parseConfig<Schema extends ConfigSchema>(
  schema: Schema,
  sources: ConfigSources,
): ParsedConfig<Schema> {
  const values: Record<string, unknown> = {}
  const variables = collectVariables(sources.env ?? {})
  const fileValues = sources.file === undefined ? new Map() : readValues(schema, sources.file)
  for (const [key, setting] of Object.entries(schema)) {
    const name = environmentName(key)
    const text = readSettingVariable(name, setting, { [name]: variables.get(name) })
    const rawValue: unknown = fileValues.get(key)
    values[key] = isGiven(setting, text) ? parseSetting(name, setting, text) : rawValue
  }
  refuseUnknown(variables, schema, sources.otherKeys ?? [])
  const positional: string[] = []
  const flagTexts = new Map<string, string>()
  const argv = sources.argv ?? []
  for (let i = 0; i < argv.length; i++) {
    const argument = argv[i]!
    if (!argument.startsWith('--')) {
      positional.push(argument)
      continue
    }
    const [key, inlineValue] = splitFlag(argument)
    const setting = Object.hasOwn(schema, key) ? schema[key] : undefined
    if (setting === undefined) throw unknownKey(key, schema)
    const isSwitch = setting.type === 'boolean' && inlineValue === undefined
    const text = isSwitch ? 'true' : (inlineValue ?? argv[++i])
    // If the next argument looks like a flag, the user has forgotten the value. To pass a value
    // that begins with `--`, write `--key=--value`.
    if (text === undefined || (inlineValue === undefined && text.startsWith('--'))) {
      throw configError('SETTEE_CONFIG_BAD_VALUE', `--${key} needs a value: ${setting.summary}`)
    }
    if (!isGiven(setting, text)) continue
    values[key] = parseSetting(`--${key}`, setting, addFlagText(flagTexts, key, setting, text))
  }
  fillDefaults(schema, values)
  return { config: values as Config<Schema>, positional }
}

/** Returns the text of a flag, after the texts of its earlier uses if it is repeatable. */
function addFlagText(
  texts: Map<string, string>,
  key: string,
  setting: Setting,
  text: string,
): string {
  const allText = setting.isRepeatable && texts.has(key) ? `${texts.get(key)} ${text}` : text
  texts.set(key, allText)
  return allText
}

function fillDefaults(schema: ConfigSchema, values: Record<string, unknown>): void {
  for (const [key, setting] of Object.entries(schema)) {
    if (values[key] !== undefined) continue
    values[key] = values[setting.defaultFrom ?? key] ?? defaultOf(setting)
  }
}

function isGiven({ type }: Setting, text: string | undefined): text is string {
  return text !== undefined && (type !== 'urls' || /[^\s,]/.test(text))
}

function defaultOf(setting: Setting): unknown {
  return setting.type === 'secret' ? new Secret('') : setting.default
}

/** The texts that scripts and templates write for a missing value. */
const missingValueTexts: readonly string[] = ['null', 'undefined', '<nil>', '<no value>']

/** Returns the text of a setting's variable, or undefined if it is not given. */
function readSettingVariable(
  name: string,
  { type }: Setting,
  variables: Variables,
): string | undefined {
  const written = readVariable(name, variables)
  if (written === undefined) return undefined
  const text = type === 'string' || type === 'secret' ? written : written.trim()
  if (type !== 'json' && missingValueTexts.includes(text.trim())) {
    const advice = 'give it a value, or leave it empty'
    throw badSetting(`${name} is "${text.trim()}", which indicates a missing value; ${advice}`)
  }
  // Node substitutes this character for bytes that are not UTF-8.
  if (text.includes('\ufffd')) throw badSetting(`${name} is not UTF-8; set it in that encoding`)
  return text
}

/** Reads the values of a file by key. A null value counts as not given. */
function readValues(schema: ConfigSchema, { path, text }: ConfigFile): Map<string, unknown> {
  const file: AnchoredDataFile = asBadValue(() => parseDataFile(text, path))
  const keys = Object.keys(schema)
  const values = new Map<string, unknown>()
  const positions = new Map<string, string>()
  const visit = (group: Readonly<Record<string, unknown>>, keyPrefix: string): void => {
    for (const [name, value] of Object.entries(group)) {
      if (name === '$schema') continue
      const key = keyPrefix + name
      const position = file.positionOf(group, name)
      const origin = `${key} in ${position}`
      const setting = Object.hasOwn(schema, key) ? schema[key] : undefined
      const isGroup = keys.some((one) => one.startsWith(`${key}.`))
      if (isFields(value) && (setting === undefined || (isGroup && setting.type !== 'json'))) {
        visit(value, `${key}.`)
      } else if (setting === undefined) {
        if (value !== null || !isGroup) throw unknownKey(key, schema, origin)
      } else if (positions.has(key)) {
        throw badSetting(`${origin} is given twice, first in ${positions.get(key)}; remove one`)
      } else {
        positions.set(key, position)
        const rawValue = asBadValue(() => flagTextOf(origin, setting, value))
        if (isGiven(setting, rawValue)) values.set(key, parseSetting(origin, setting, rawValue))
      }
    }
  }
  visit(file.fields, '')
  // A setting or a module may have a name that starts with `x-`.
  for (const [name, value] of Object.entries(file.anchorFields ?? {}))
    if (keys.some((key) => `${key}.`.startsWith(`${name}.`))) visit({ [name]: value }, '')
  return values
}

/** Converts a value from a file to the text that would follow its flag. */
function flagTextOf(origin: string, setting: Setting, value: unknown): string | undefined {
  if (value === null) return undefined
  const { type } = setting
  if (type === 'json') return JSON.stringify(resolveLiterals(value))
  if (isFields(value)) throw badSetting(`${origin} takes a single value, not an object`)
  if (Array.isArray(value)) {
    if (value.some((item) => item === null || Array.isArray(item) || isFields(item))) {
      throw badSetting(`${origin} takes a list of plain values, without null, lists or objects`)
    }
    return value.map((item) => flagTextOf(origin, setting, item)).join(',')
  }
  const scalar = value as Literal | string | number | boolean
  if (type !== 'string' && type !== 'secret') {
    return String(scalar instanceof Literal ? scalar.toValue() : scalar)
  }
  // `token: false` means "no token", and must not make "false" the token.
  if (typeof scalar !== 'string' && /^(true|false)$/i.test(String(scalar))) {
    throw badSetting(`${origin} takes text, not true or false; put it in quotes, or write null`)
  }
  return String(scalar)
}

/**
 * Converts any error, so that callers of {@link parseConfig} see one code for every invalid value.
 */
function asBadValue<Value>(read: () => Value): Value {
  try {
    return read()
  } catch (error) {
    throw badSetting(messageOf(error))
  }
}

function badSetting(message: string): Error {
  return configError('SETTEE_CONFIG_BAD_VALUE', message)
}

/** Converts `tx.store.dir` to `SETTEE_TX_STORE_DIR`. */
export function environmentName(key: string): string {
  return `${prefix}${key.replaceAll(/[.-]/g, '_').toUpperCase()}`
}

const prefix = 'SETTEE_'

/**
 * Kubernetes sets variables in each pod for a Service named `settee` or `settee-tx`, such as
 * `SETTEE_SERVICE_HOST` and `SETTEE_TX_PORT=tcp://10.0.0.7:8091`. They are not options, and are
 * ignored.
 */
const serviceLinkName = /_SERVICE_(HOST|PORT)(_|$)|_PORT_\d+_(TCP|UDP|SCTP)(_|$)/
const serviceLinkValue = /^(tcp|udp|sctp):\/\//

function collectVariables(env: NonNullable<ConfigSources['env']>): Map<string, string> {
  const variables = new Map<string, string>()
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith(prefix) || text === undefined) continue
    if (serviceLinkName.test(name) || serviceLinkValue.test(text)) continue
    variables.set(name, text)
  }
  return variables
}

function refuseUnknown(
  variables: ReadonlyMap<string, string>,
  schema: ConfigSchema,
  otherKeys: readonly string[],
): void {
  const keys = [...Object.keys(schema), ...otherKeys]
  const knownNames = keys.map(environmentName)
  const unknown = [...variables.keys()].find((name) => !knownNames.includes(name))
  if (unknown === undefined) return
  // Compare without the common prefix, which would make any two names look similar.
  const rawValue = unknown.slice(prefix.length)
  const names = keys.map((key) => environmentName(key).slice(prefix.length))
  const suggestion = keys[names.indexOf(nearestOf(rawValue, names) ?? '')]
  const hint =
    suggestion === undefined
      ? '--help lists the options'
      : `did you mean ${environmentName(suggestion)}?`
  throw configError(
    'SETTEE_CONFIG_UNKNOWN_KEY',
    `the environment variable ${unknown} belongs to no option; ${hint}`,
  )
}

/** The flags of a schema as aligned lines for `--help`. */
export function describeConfig(schema: ConfigSchema): string {
  return describeEntries(
    Object.entries(schema).map(([key, setting]) => {
      const { type, summary, default: defaultValue } = setting
      const value = type === 'boolean' ? '' : ` ${valueNames[type] ?? type.toUpperCase()}`
      // The help does not show a default of `false` or of the empty string.
      const hidesDefault = defaultValue === false || defaultValue === ''
      const { defaultFrom = '' } = setting
      const isInherited = defaultFrom in schema
      const defaultText = isInherited ? `the value of --${defaultFrom}` : formatDefault(setting)
      return [`--${key}${value}`, hidesDefault ? summary : `${summary} Default: ${defaultText}.`]
    }),
  )
}

/** Placeholders for `--help`. They name no unit, because the user writes it after the number. */
const valueNames: Readonly<Record<string, string>> = { durationMs: 'DURATION', sizeBytes: 'SIZE' }

/** Formats a default in the largest unit that divides it, as the option accepts it: `25s`. */
function formatDefault({ type, default: defaultValue }: Setting): string {
  if (type === 'json') return JSON.stringify(defaultValue)
  if (type === 'durationMs') return formatScaled(defaultValue, durationUnits)
  return type === 'sizeBytes' ? formatScaled(defaultValue, sizeUnits) : `${defaultValue}`
}

function splitFlag(argument: string): [key: string, inline: string | undefined] {
  const equals = argument.indexOf('=')
  return equals === -1
    ? [argument.slice(2), undefined]
    : [argument.slice(2, equals), argument.slice(equals + 1)]
}

/**
 * Parses the value of a setting from the text that follows its flag.
 *
 * @param origin where the text comes from, for the error.
 * @throws SETTEE_CONFIG_BAD_VALUE.
 */
export function parseSetting(origin: string, setting: Setting, text: string): unknown {
  const value = parseType(origin, setting, text)
  const isSecret = setting.type === 'secret'
  const validationResult = setting.schema?.['~standard'].validate(isSecret ? text : value)
  if (validationResult === undefined) return value
  if (validationResult instanceof Promise) {
    validationResult.catch(() => {})
    throw configError('SETTEE_CONFIG_BAD_VALUE', `the schema of ${origin} must not be async`)
  }
  const validation = readVerdict(validationResult, origin)
  if (validation.problem === undefined) return setting.type === 'json' ? validation.value : value
  // For a secret, the schema's own message is not used, because it may quote the secret.
  const problem = isSecret ? `${origin} does not fit its schema` : rewordLimits(validation.problem)
  throw configError('SETTEE_CONFIG_BAD_VALUE', problem)
}

/** Rewords Valibot's default messages for a number that is out of range. */
function rewordLimits(problem: string): string {
  return problem
    .replaceAll(/Invalid value: Expected <=(\S+) but received/g, 'must be at most $1, not')
    .replaceAll(/Invalid value: Expected >=(\S+) but received/g, 'must be at least $1, not')
}

function parseType(origin: string, setting: Setting, text: string): unknown {
  switch (setting.type) {
    case 'json':
      try {
        return parseExactJson(text, 'the value')
      } catch (error) {
        throw badValue(origin, text, `JSON: ${messageOf(error)}`)
      }
    case 'string':
      return text
    case 'urls':
      return parseUrls(origin, text)
    case 'secret':
      return new Secret(text)
    case 'boolean':
      if (text === 'true' || text === 'false') return text === 'true'
      throw badValue(origin, text, 'true or false')
    case 'integer':
      return parseWhole(origin, text, wholeNumberOf, 'a whole number')
    case 'durationMs':
      if (text === 'forever' && setting.allowsForever === true) return 3_650_000 * 86_400_000
      return parseDuration(origin, text)
    case 'sizeBytes':
      return parseWhole(origin, text, sizeBytesOf, 'a size such as 4096, 64KiB or 8MiB')
    case 'port': {
      const port = parseWhole(origin, text, wholeNumberOf, 'a port from 0 to 65535')
      if (port > 65_535) throw badValue(origin, text, 'a port from 0 to 65535')
      return port
    }
  }
}

/** Converts a duration such as `5m` to ms. Throws SETTEE_CONFIG_BAD_VALUE, which names `origin`. */
export function parseDuration(origin: string, text: string): number {
  return parseWhole(origin, text, durationMsOf, 'a duration such as 500ms, 10s or 5m, in whole ms')
}

function parseUrls(origin: string, text: string): string {
  const urls = text
    .split(',')
    .map((url) => url.trim())
    .filter((url) => url !== '')
  const invalidUrl = urls.find((url) => !isHttpUrl(url))
  if (invalidUrl === undefined) return urls.join(',')
  // Usually only the scheme is missing, as in `localhost:7091`.
  const withScheme = `http://${invalidUrl}`
  const example =
    !invalidUrl.includes('/') && isHttpUrl(withScheme) ? withScheme : 'http://localhost:7091'
  throw badValue(origin, invalidUrl, `an HTTP address such as ${example}`)
}

function isHttpUrl(text: string): boolean {
  return /^https?:\/\//i.test(text) && URL.canParse(text)
}

function wholeNumberOf(text: string): number | undefined {
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

function parseWhole(
  origin: string,
  text: string,
  convert: (text: string) => number | undefined,
  expected: string,
): number {
  const value = convert(text)
  if (value !== undefined && Number.isSafeInteger(value)) return value
  throw badValue(origin, text, expected)
}

function badValue(origin: string, text: string, expected: string): Error {
  return configError(
    'SETTEE_CONFIG_BAD_VALUE',
    `${origin} is ${JSON.stringify(text.slice(0, 200))}, but must be ${expected}`,
  )
}

function unknownKey(key: string, schema: ConfigSchema, location = `--${key}`): Error {
  // A framework passes its command line on, and has not printed the help itself.
  if (location === '--help')
    return configError('SETTEE_CONFIG_UNKNOWN_KEY', `the options are:\n${describeConfig(schema)}`)
  const suggestion = nearestOf(key, Object.keys(schema))
  const flagPrefix = location.startsWith('--') ? '--' : ''
  const hint =
    suggestion === undefined
      ? '--help lists the options'
      : `did you mean ${flagPrefix}${suggestion}?`
  return configError('SETTEE_CONFIG_UNKNOWN_KEY', `unknown option ${location}; ${hint}`)
}
