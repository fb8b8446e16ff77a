/** Maps the fields of a request to arguments and flags, and reads requests from them. */
import { jsonSchemaOf, readTexts, type JsonSchema } from '@settee/boot/internal'
import { usageError, type Fields } from '@settee/boot/internal/cli'
import {
  checkValue,
  type ConfigSchema,
  type Setting,
  type StandardSchema,
} from '@settee/kit/internal'

export interface RequestShape {
  readonly validator: StandardSchema<unknown> | undefined
  readonly schema: JsonSchema
  /** The fields that are given by position: those in the path, then other required ones. */
  readonly positions: readonly string[]
  /** A list, or an object written as KEY=VALUE pairs, that takes all remaining arguments. */
  readonly rest: string | undefined
  /** Whether the positional arguments may be repeated, to send several requests. */
  readonly isRepeatable: boolean
  /** For the usage line, such as `JOB KEY=VALUE…`. */
  readonly arguments: string
  /** A flag for each field except `rest`. */
  readonly options: ConfigSchema
}

/** `repairBranch` to `repair-branch`. */
export function toKebabCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}

/** Whether a route, such as `POST /jobs/:job`, changes something. */
export function isChange(http: string): boolean {
  return !http.startsWith('GET ')
}

/** @param http the route, if the request is that of an API method. */
export function describeRequest(
  validator: StandardSchema<unknown> | undefined,
  http?: string,
): RequestShape {
  const schema = jsonSchemaOf(validator)
  const pathFields = [...(http ?? '').matchAll(/:(\w+)/g)].map(([, field]) => field!)
  const required = [...new Set([...pathFields, ...(schema.required ?? [])])]
  const typeOf = (field: string) => schema.properties?.[field]?.type
  const rest = required.find((field) => typeOf(field) === 'object' || typeOf(field) === 'array')
  const positions = required.filter((field) => field !== rest)
  const names = positions.map(toKebabCase)
  if (rest !== undefined) {
    names.push(typeOf(rest) === 'object' ? 'key=value…' : `${toKebabCase(rest)}…`)
  }
  const flags = Object.entries(schema.properties ?? {})
    .filter(([field]) => field !== rest)
    .map(([field, property]) => [toKebabCase(field), describeField(field, property)] as const)
  return {
    validator,
    schema,
    positions,
    rest,
    isRepeatable: http !== undefined && isChange(http) && positions.length > 0 && !rest,
    arguments: names.join(' ').toUpperCase(),
    options: Object.fromEntries(flags),
  }
}

function describeField(
  field: string,
  { title, description = '', enum: choices, default: defaultValue }: JsonSchema,
): Setting & { readonly isStrict?: true } {
  const choice = choices === undefined ? '' : `One of ${choices.join(', ')}.`
  const summary = `${description} ${choice}`.trim()
  if (title === 'Strict') return { type: 'string', default: '', summary, isStrict: true }
  if (defaultValue === false) return { type: 'boolean', default: false, summary }
  return typeof defaultValue === 'number'
    ? { type: field.endsWith('Ms') ? 'durationMs' : 'integer', default: defaultValue, summary }
    : { type: 'string', default: typeof defaultValue === 'string' ? defaultValue : '', summary }
}

/** Reads one request for each repetition of the positional arguments. All share the flags. */
export function readRequests(
  shape: RequestShape,
  usage: string,
  flags: Fields,
  positional: readonly string[],
): readonly Fields[] {
  const { schema, positions, rest, isRepeatable } = shape
  const texts: Record<string, string> = {}
  for (const field of Object.keys(schema.properties ?? {})) {
    const text = String(flags[toKebabCase(field)])
    if (text !== '' && field !== rest && toKebabCase(field) in flags) texts[field] = text
  }
  const unsetFields = positions.filter((field) => texts[field] === undefined)
  const argumentsPerRequest = unsetFields.length
  const restField =
    rest === undefined
      ? {}
      : { [rest]: readRest(shape, usage, positional.slice(argumentsPerRequest)) }
  const givenArguments = rest === undefined ? positional : positional.slice(0, argumentsPerRequest)
  const requestCount =
    isRepeatable && argumentsPerRequest > 0
      ? Math.max(1, Math.ceil(givenArguments.length / argumentsPerRequest))
      : 1
  if (givenArguments.length !== requestCount * argumentsPerRequest)
    throw usageError(`usage: settee ${usage}`)
  return Array.from({ length: requestCount }, (_none, index) => {
    const positionalEntries = unsetFields.map((field, position) => [
      field,
      givenArguments[index * argumentsPerRequest + position]!,
    ])
    return {
      ...readTexts(schema, { ...texts, ...Object.fromEntries(positionalEntries) }),
      ...restField,
    }
  })
}

function readRest(
  { schema, rest }: RequestShape,
  usage: string,
  givenArguments: readonly string[],
): unknown {
  const isList = schema.properties?.[rest!]?.type === 'array'
  if (
    givenArguments.length === 0 ||
    (!isList && givenArguments.some((pair) => pair.indexOf('=') < 1))
  ) {
    throw usageError(`usage: settee ${usage}`)
  }
  return isList
    ? givenArguments
    : Object.fromEntries(givenArguments.map((pair) => pair.split(/=(.*)/s, 2)))
}

/** Refuses an invalid value before anything is sent, and names it by its flag. */
export async function checkRequest(
  { validator, schema }: RequestShape,
  request: Fields,
): Promise<void> {
  for (const [field, value] of Object.entries(request)) {
    const choices = schema.properties?.[field]?.enum
    if (choices === undefined || choices.includes(value)) continue
    throw usageError(
      `--${toKebabCase(field)} is ${JSON.stringify(value)}, but must be one of ${choices.join(', ')}`,
    )
  }
  if (validator === undefined) return
  const { problem } = await checkValue(validator, request, 'request')
  if (problem === undefined) return
  throw usageError(
    problem.replaceAll(
      /(^|; )request\.(\w+)/g,
      (_match, separator: string, field: string) => `${separator}--${toKebabCase(field)}`,
    ),
  )
}
