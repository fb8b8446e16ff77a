/**
 * The JSON Schema of a sidecar's file. It describes single values; only the reader checks how they
 * relate. schema.test.ts compares its keys, ranges and choices with those of the reader.
 */
import { balancings } from '@settee/rpc/internal/routing'
import { redirectStatuses } from './answers.ts'
import { address, boolean, durationMs, either, entries, file, integer } from './schema-forms.ts'
import { keys, list, matching, nonEmptyText, number, oneOf, scalar } from './schema-forms.ts'
import { sizeBytes, text, type Schema } from './schema-forms.ts'

const path = matching(/^\//)
const protocols = list(oneOf(['bolt', 'dubbo', 'http', 'grpc', 'tcp']), { minItems: 1 })
const textMatch = either(scalar, keys('TextMatch', { prefix: scalar, regex: text }))
const status = integer(200, 599)

const redirect = keys('Redirect', {
  status: { ...status, enum: redirectStatuses },
  url: nonEmptyText,
  scheme: oneOf(['http', 'https']),
  host: nonEmptyText,
  path,
  prefix: path,
  keepQuery: boolean,
})

/** The keys of a route that a listener has too, for its last route. */
const action = {
  to: either(nonEmptyText, entries(number(0, 1_000_000))),
  timeoutMs: durationMs(0),
  retry: keys('Retry', {
    attempts: integer(1, 10),
    idempotent: boolean,
    attemptTimeoutMs: durationMs(0),
  }),
  mirror: either(
    nonEmptyText,
    keys('Mirror', { to: nonEmptyText, percent: number(0, 100) }, ['to']),
  ),
  hashHeader: nonEmptyText,
  setHeaders: entries(either(scalar, { type: 'null' })),
  respond: either(status, keys('Response', { status, body: scalar })),
  redirect: either(nonEmptyText, redirect),
  responseHeaders: keys('ResponseHeaders', {
    set: entries(list(scalar)),
    add: entries(list(scalar)),
    remove: list(nonEmptyText),
  }),
}

const route = keys('Route', {
  name: { ...nonEmptyText, maxLength: 200 },
  protocols,
  service: textMatch,
  method: textMatch,
  host: textMatch,
  path: textMatch,
  tag: textMatch,
  destination: textMatch,
  headers: entries(textMatch),
  rewritePrefix: path,
  ...action,
})

const accessLog = keys('AccessLog', {
  to: nonEmptyText,
  format: nonEmptyText,
  fields: either(list(text), entries(text)),
  allowSecrets: boolean,
  maxBufferBytes: sizeBytes(2 ** 16, 2 ** 28),
})
const accessLogs = either(boolean, list(either(nonEmptyText, accessLog)))

const filter = keys(
  'Filter',
  {
    module: nonEmptyText,
    options: {},
    configuration: scalar,
    vmConfiguration: scalar,
    rootId: scalar,
    requestHeadersOnly: boolean,
    pathAsSent: boolean,
    maxMemoryBytes: sizeBytes(2 ** 16, 2 ** 31),
    maxBodyBytes: sizeBytes(1024, 2 ** 30),
    upstreams: list(nonEmptyText),
  },
  ['module'],
)

const pemFiles = { cert: nonEmptyText, key: nonEmptyText, ca: nonEmptyText }

const listener = keys(
  'Listener',
  {
    address: address(0),
    protocols,
    tls: keys('ServerTls', { ...pemFiles, allowPlaintext: boolean }, ['cert', 'key']),
    intercept: oneOf(['redirect', 'tproxy']),
    ignoreHalfClose: boolean,
    filters: list(either(nonEmptyText, filter)),
    routes: list(route),
    accessLog: accessLogs,
    ...action,
  },
  ['address'],
)

const check = oneOf(['tcp', 'http', 'https', 'grpc', 'bolt'])
const healthCheck = either(
  check,
  keys('HealthCheck', {
    check,
    path: text,
    port: integer(0, 65_535),
    intervalMs: durationMs(10),
    timeoutMs: durationMs(1),
    healthyAfter: integer(1, 100),
    unhealthyAfter: integer(1, 100),
  }),
)

/** An address with optional parameters; in place of an upstream, also a word such as `registry`. */
const endpoints = list(either(integer(1, 65_535), nonEmptyText), { minItems: 1 })

const upstream = keys('Upstream', {
  endpoints,
  from: oneOf(['registry', 'original', 'local']),
  service: nonEmptyText,
  balancing: oneOf(balancings),
  ejectionMs: durationMs(0),
  tls: either(boolean, keys('ClientTls', { ...pemFiles, serverName: nonEmptyText })),
  healthCheck,
  connectTimeoutMs: durationMs(1),
  idleTimeoutMs: durationMs(1),
  maxPendingRequests: integer(1, 10_000_000),
  bindConnections: boolean,
})

const service = keys(
  'Service',
  {
    name: nonEmptyText,
    protocol: oneOf(['bolt', 'dubbo', 'tri', 'grpc', 'http', 'tcp']),
    metadata: entries(scalar),
  },
  ['name'],
)

const application = keys('Application', {
  address: address(1),
  healthCheck,
  inbound: nonEmptyText,
  outbound: nonEmptyText,
  advertise: nonEmptyText,
  services: list(either(nonEmptyText, service)),
  api: address(0),
  withdrawWaitMs: durationMs(0),
})

const count = integer(1, 10_000_000)
const limits = keys('Limits', {
  maxConnections: count,
  maxFrameBytes: sizeBytes(1024, 2 ** 30),
  maxHeadBytes: sizeBytes(1024, 2 ** 30),
  maxStreamsPerConnection: count,
  http2StreamWindowBytes: sizeBytes(65_535, 2 ** 28),
  http2ConnectionWindowBytes: sizeBytes(65_535, 2 ** 30),
  maxHeldBytes: sizeBytes(1024, 2 ** 36),
  defaultTimeoutMs: durationMs(1),
  headTimeoutMs: durationMs(1),
  stallTimeoutMs: durationMs(1),
  idleTimeoutMs: durationMs(0),
  drainTimeoutMs: durationMs(0),
})

const rules = { type: 'array', items: entries({}) }

export const sidecarSchema: Schema = file(
  keys(
    'Sidecar',
    {
      listeners: entries(listener, { minProperties: 1 }),
      upstreams: entries(either(endpoints, upstream)),
      application,
      limits,
      rules: keys('Rules', { flow: rules, degrade: rules, system: rules, adaptive: rules }),
      tracing: oneOf(['failures', 'sampled', 'all']),
      accessLog: accessLogs,
    },
    ['listeners'],
  ),
)
