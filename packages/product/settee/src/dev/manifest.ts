/** Reads and checks the services that a project lists under `settee.services` in its package.json. */
import { constants } from 'node:os'
import { cliError, usageError } from '@settee/boot/internal/cli'
import {
  advise,
  Field,
  isFields,
  Literal,
  longestTimerMs,
  nearestOf,
  readDataFile,
} from '@settee/kit/internal'

/** One service of the manifest; docs/reference/applications/dev-services.md describes the keys. */
export interface ServiceSpec {
  readonly name: string
  /** Exactly one of `main` and `command` is set. */
  readonly main?: string
  readonly command?: readonly string[]
  readonly args: readonly string[]
  readonly nodeOptions: readonly string[]
  readonly build?: readonly string[]
  readonly watch: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly dependsOn: readonly string[]
  readonly readyText?: string
  readonly stopSignal: NodeJS.Signals
  readonly stopTimeoutMs: number
}

const defaults = {
  args: [],
  nodeOptions: [],
  watch: [],
  env: {},
  dependsOn: [],
  stopSignal: 'SIGTERM',
  stopTimeoutMs: 3000,
} as const

const isString = (value: unknown): value is string =>
  typeof value === 'string' && !value.includes('\0')
const isText = (value: unknown): value is string => isString(value) && value.trim() !== ''
const isStrings = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every(isString)
const isTexts = (value: unknown): value is string[] => Array.isArray(value) && value.every(isText)
const isCommand = (value: unknown): boolean => isStrings(value) && isText(value[0])

/** For each key of a service: the check of its value, and what the error asks for. */
const rules: Readonly<Record<string, readonly [(value: unknown) => boolean, string]>> = {
  main: [isText, 'the path of a file, such as "src/orders.ts"'],
  command: [isCommand, 'a program and its arguments as strings, such as ["npm", "run", "api"]'],
  args: [isStrings, 'a list of strings, such as ["--rpc.port", "12200"]'],
  nodeOptions: [isTexts, 'a list of strings, such as ["--inspect"]'],
  build: [isCommand, 'a program and its arguments as strings, such as ["tsc", "-p", "."]'],
  watch: [
    (value) => isTexts(value) && !value.some((path) => /[*?]/.test(path)),
    'a list of files and folders without wildcards, such as ["src", ".env"]',
  ],
  env: [
    (value) =>
      isFields(value) &&
      Object.entries(value).every(([name, text]) => /^[^=\0]+$/.test(name) && isString(text)),
    'an object whose values are strings, such as { "PORT": "3000" }',
  ],
  dependsOn: [isTexts, 'a list of service names, such as ["database"]'],
  readyText: [
    (value) => isText(value) && !value.includes('\n'),
    'a part of one output line, such as "Listening"',
  ],
  stopSignal: [
    (value) => isText(value) && Object.hasOwn(constants.signals, value),
    'the name of a signal, such as "SIGINT"',
  ],
  stopTimeoutMs: [
    (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= longestTimerMs,
    'a whole number of milliseconds, such as 3000',
  ],
}

const namePattern = /^[\p{L}\p{N}][\p{L}\p{M}\p{N}._-]{0,39}$/u
const example = '{ "orders": "src/orders.ts" }'

/**
 * Returns the services in the order of the manifest; none if it has no `settee.services`.
 *
 * @throws SETTEE_CONFIG_BAD_FILE if the file cannot be read or parsed, and
 *   SETTEE_CLI_BAD_OPTION with file, line, key and remedy if a value is wrong.
 */
export function readServices(path: string): readonly ServiceSpec[] {
  const { fields, positionOf } = readDataFile(path)
  const createError = (message: string): Error => cliError('SETTEE_CLI_BAD_OPTION', message)
  const settee = new Field(fields, { positionOf, createError, isNullAbsent: true }).get('settee')
  if (!settee.isSet) return []
  if (!isFields(settee.value))
    settee.refuse(`must be an object, such as { "services": ${example} }`)
  const services = settee.get('services')
  if (!services.isSet) {
    // Other tools may keep their own keys here, so only a key that resembles ours is refused.
    const misspelt = settee
      .entries()
      .find(({ key }) => key !== 'services' && nearestOf(key.trim().toLowerCase(), ['services']))
    misspelt?.refuse('is not a known key; did you mean "services"?')
    return []
  }
  if (!isFields(services.value))
    services.refuse(`must be an object with a key for each service, such as ${example}`)
  const specs = services.entries().map(readService)
  const checkedNames = new Set<string>()
  for (const { name } of specs) checkDependencies([name], specs, checkedNames, services)
  return specs
}

function readService(service: Field): ServiceSpec {
  const { key: name, value: entry } = service
  if (!namePattern.test(name) || name === 'settee') {
    const advice = 'use up to 40 letters, digits, ".", "_" and "-", and not the name "settee"'
    service.refuse(`is not a valid service name; ${advice}`)
  }
  if (isText(entry)) return { ...defaults, name, main: entry }
  if (!isFields(entry))
    service.refuse('must be a path such as "src/orders.ts", or an object with "main" or "command"')
  const values: Record<string, unknown> = {}
  for (const field of service.entries()) {
    field.checkKey(Object.keys(rules))
    if (!field.isSet) continue
    const value = field.value instanceof Literal ? field.value.toValue() : field.value
    const [isValid, expected] = rules[field.key]!
    if (!isValid(value)) field.refuse(`must be ${expected}`)
    values[field.key] = value
  }
  const spec: ServiceSpec = { ...defaults, ...values, name }
  if ((spec.main === undefined) === (spec.command === undefined))
    service.refuse('needs exactly one of "main" (a file for Node) and "command"')
  for (const key of ['args', 'nodeOptions']) {
    if (spec.command !== undefined && key in values)
      service.get(key).refuse('applies only to "main"; move its values into "command"')
  }
  if (spec.build !== undefined && spec.watch.length === 0)
    service
      .get('build')
      .refuse('needs the source files to watch; add, for example, "watch": ["src"]')
  return spec
}

/** Refuses unknown names and cycles. `path` ends with the service to check. */
function checkDependencies(
  path: readonly string[],
  specs: readonly ServiceSpec[],
  checkedNames: Set<string>,
  services: Field,
): void {
  const owner = path.at(-1)!
  if (checkedNames.has(owner)) return
  const names = specs.map(({ name }) => name)
  for (const name of specs[names.indexOf(owner)]!.dependsOn) {
    const dependsOn = services.get(owner).get('dependsOn')
    if (!names.includes(name))
      dependsOn.refuse(`names "${name}", which is not a service; ${advise(name, names)}`)
    if (path.includes(name)) {
      const cycle = [...path.slice(path.indexOf(name)), name].join('" -> "')
      dependsOn.refuse(`forms the cycle "${cycle}"; remove one of these dependencies`)
    }
    checkDependencies([...path, name], specs, checkedNames, services)
  }
  checkedNames.add(owner)
}

/** Returns the services that `--only` names, and all services that they depend on. */
export function selectServices(
  specs: readonly ServiceSpec[],
  only: readonly string[],
): readonly ServiceSpec[] {
  const names = specs.map(({ name }) => name)
  const selectedNames = new Set(only)
  // A set's iterator also visits the names that are added during the loop.
  for (const name of selectedNames) {
    const spec = specs[names.indexOf(name)]
    if (spec === undefined) {
      const advice = names.length === 0 ? 'list it under "settee.services"' : advise(name, names)
      throw usageError(`--only names "${name}", which is not a service in package.json; ${advice}`)
    }
    for (const dependency of spec.dependsOn) selectedNames.add(dependency)
  }
  return specs.filter(({ name }) => selectedNames.has(name))
}
