/** A static instance: an endpoint that cannot register itself, and how the registry checks it. */
import * as v from 'valibot'
import { formatEndpoint, parseEndpoint } from '../protocol/endpoint.ts'
import { describeWildcard, Metadata } from '../protocol/instance-checks.ts'

export const checkTypes = ['tcp', 'http', 'https', 'grpc', 'bolt', 'none'] as const

/**
 * An endpoint that an operator has registered, with its health check.
 * @format
 */
export interface StaticInstance {
  /** `[scheme://]host:port[/path]`. A service has at most one instance at each host and port. */
  readonly address: string
  readonly application: string
  readonly zone: string
  readonly weight: number
  readonly metadata: Readonly<Record<string, string>>
  /** With `none`, the instance is always listed. */
  readonly check: (typeof checkTypes)[number]
  /** The path of an HTTP check, or the service name of a gRPC check. */
  readonly checkPath: string
  /** 0 means the port of the address. */
  readonly checkPort: number
  readonly intervalMs: number
  readonly timeoutMs: number
  readonly healthyAfter: number
  readonly unhealthyAfter: number
}

/** An endpoint that cannot register itself. Only its address is required. */
export type StaticInstanceInput = Pick<StaticInstance, 'address'> & Partial<StaticInstance>

export const maxWeight = 1_000_000

const text = (summary: string) =>
  v.optional(v.pipe(v.string(), v.maxLength(1024), v.description(summary)), '')
const integer = (summary: string, min: number, max: number, defaultValue: number) =>
  v.optional(
    v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max), v.description(summary)),
    defaultValue,
  )

export const instanceEntries = {
  address: v.pipe(
    v.string(),
    v.maxLength(1000),
    v.check(
      (address) => !/[?#\s]/.test(address) && (parseEndpoint(address)?.port ?? 0) > 0,
      'must have the form [SCHEME://]HOST:PORT[/PATH], such as 10.0.0.7:8080',
    ),
    v.description('Address of the instance, such as 10.0.0.7:8080 or grpc://10.0.0.7:9090.'),
  ),
  application: text('Name of the application that the instance belongs to.'),
  zone: text('Zone of the instance.'),
  weight: integer('Share of the calls, relative to the other instances.', 0, maxWeight, 100),
  metadata: v.optional(
    v.pipe(
      Metadata,
      v.check((metadata) => JSON.stringify(metadata).length <= 4096, 'is over 4096 characters'),
      v.description('Further values for subscribers; as a flag, KEY=VALUE,KEY=VALUE.'),
    ),
    {},
  ),
  check: v.optional(
    v.pipe(v.picklist(checkTypes), v.description('The health check; none always passes.')),
    'tcp',
  ),
  checkPath: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^[!-~]{0,1024}$/, 'may have up to 1024 ASCII characters, and no spaces'),
      v.description('Path of an HTTP check, such as /health, or service name of a gRPC check.'),
    ),
    '',
  ),
  checkPort: integer('Port of the check; 0 means the port of the address.', 0, 65_535, 0),
  intervalMs: integer('Time between two checks.', 500, 3_600_000, 5000),
  timeoutMs: integer('Time after which a check fails.', 100, 30_000, 2000),
  healthyAfter: integer('Passed checks in a row that list the instance again.', 1, 100, 2),
  unhealthyAfter: integer('Failed checks in a row that remove it from the list.', 1, 100, 3),
}

/** Omits the fields that a newer release has stored, because a request must not have them. */
export function knownFieldsOf(instance: StaticInstance): StaticInstance {
  const fields = Object.keys(instanceEntries) as (keyof StaticInstance)[]
  return Object.fromEntries(fields.map((field) => [field, instance[field]])) as never
}

/** Returns the reason for refusing an operator's instance, such as a field without an effect. */
export function describeMistake(instance: StaticInstance): string | undefined {
  const { address, check, checkPath, checkPort, metadata } = instance
  if (checkPath !== '' && !['http', 'https', 'grpc'].includes(check))
    return `the check "${check}" has no path; choose the check http, https or grpc, or omit the path`
  if (checkPort !== 0 && check === 'none')
    return 'the check "none" has no port; choose another check, or omit the port'
  if (Object.hasOwn(metadata, 'weight'))
    return 'the metadata must not contain "weight"; set the weight of the instance instead'
  return describeWildcard(parseEndpoint(address)!.host)
}

/** Returns the URL that subscribers receive. */
export function urlOf({ address, weight, metadata }: StaticInstance): string {
  return formatEndpoint({
    ...parseEndpoint(address)!,
    metadata: { ...metadata, weight: String(weight) },
  })
}

/** Reads metadata in the form `KEY=VALUE,KEY=VALUE`; undefined if the text has another form. */
export function parsePairs(text: string): Record<string, string> | undefined {
  const pairs = text.split(',')
  if (pairs.some((pair) => pair.indexOf('=') < 1)) return undefined
  return Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/s, 2))) as Record<string, string>
}
