/**
 * The control plane of release 0157875 on top of the current one: its flags, its HTTP routes and
 * `createControlPlane({ config })`. See docs/contributing/deprecated-names.md.
 */
import {
  bootError,
  bootErrors,
  type App,
  type CallApi,
  type Compat,
  type DeprecatedRoute,
  type ListenerInfo,
  type Overview,
  type RunningApp,
} from '@settee/boot/internal'
import type * as Old from '@settee/console/internal/api'
import {
  defineErrors,
  deprecateObject,
  environmentName,
  isSetteeError,
  messageOf,
  warnDeprecated,
  type Config,
  type ConfigSchema,
  type Secret,
  type Service,
  type SetteeError,
} from '@settee/kit/internal'
import type { ServiceDetail, ServiceSummary } from '@settee/registry/internal/api'
import type * as Tx from '@settee/tx/internal/api'
import { formatAddress, isLoopback } from '@settee/wire/internal'

// ---- Errors -----------------------------------------------------------------------------------

const errors = {
  SETTEE_HTTP_NOT_FOUND: bootErrors.SETTEE_HTTP_NOT_FOUND,
  SETTEE_HTTP_BAD_REQUEST: bootErrors.SETTEE_HTTP_BAD_REQUEST,
  SETTEE_HTTP_METHOD_NOT_ALLOWED: bootErrors.SETTEE_HTTP_METHOD_NOT_ALLOWED,
  SETTEE_HTTP_FORBIDDEN: bootErrors.SETTEE_HTTP_FORBIDDEN,
  SETTEE_HTTP_UNAUTHORIZED: bootErrors.SETTEE_HTTP_UNAUTHORIZED,
  SETTEE_HTTP_TOKEN_NEEDED: bootErrors.SETTEE_HTTP_TOKEN_NEEDED,
  SETTEE_HTTP_TOO_MANY_STREAMS: bootErrors.SETTEE_HTTP_TOO_MANY_STREAMS,
  SETTEE_HTTP_UNAVAILABLE: bootErrors.SETTEE_HTTP_UNAVAILABLE,
  SETTEE_HTTP_INTERNAL: bootErrors.SETTEE_HTTP_INTERNAL,
  SETTEE_HTTP_REFUSED: {
    retryable: false,
    summary: 'A request to a deprecated route conflicts with the current state.',
  },
} as const

/** @deprecated Use `bootErrors` of `@settee/boot`. */
export const serverErrors: typeof errors = deprecateObject(
  'serverErrors',
  'use bootErrors of @settee/boot',
  errors,
)

// ---- Flags and variables ----------------------------------------------------------------------

const schema = {
  data: {
    type: 'string',
    default: '',
    summary: 'Folder for the journal; without it state is kept in memory only.',
  },
  'allow-remote': {
    type: 'boolean',
    default: false,
    summary: 'Permits addresses that other machines can reach; http then needs a token.',
  },
  'http.host': {
    type: 'string',
    default: '127.0.0.1',
    summary: 'Address of the console and the HTTP API.',
  },
  'http.port': {
    type: 'port',
    default: 7091,
    summary: 'Port of the console and the HTTP API.',
  },
  'http.console': {
    type: 'boolean',
    default: true,
    summary: 'Whether the web console is built, if need be, and served.',
  },
  'http.token': {
    type: 'string',
    default: '',
    summary: 'Token that every API request must carry; needed beyond loopback.',
  },
  'registry.host': {
    type: 'string',
    default: '127.0.0.1',
    summary: 'Address of the service registry.',
  },
  'registry.port': {
    type: 'port',
    default: 9600,
    summary: 'Port of the service registry (Bolt).',
  },
  'tx.host': {
    type: 'string',
    default: '127.0.0.1',
    summary: 'Address of the transaction coordinator, also part of every xid.',
  },
  'tx.port': {
    type: 'port',
    default: 8091,
    summary: 'Port of the transaction coordinator (Seata protocol).',
  },
} as const

/** @deprecated Use `createControlPlane().settings`. */
export const serverSchema: typeof schema = deprecateObject(
  'serverSchema',
  'use createControlPlane().settings',
  schema,
)

/** @deprecated Pass flags to `createControlPlane().start({ argv })`. */
export type ServerConfig = Config<typeof schema>

const settings = {
  'allow-remote': schema['allow-remote'],
  'http.console': schema['http.console'],
  'http.token': { ...schema['http.token'], type: 'secret' },
} as const satisfies ConfigSchema

/** The three listeners of release 0157875, and the names that `components` gave them. */
const componentNames = { tx: 'transactions', registry: 'registry', http: 'console' } as const
const listenerNames = ['tx', 'registry', 'http'] as const

function warnOfSetting(key: keyof typeof settings, advice: string): void {
  warnDeprecated(`"--${key}" (${environmentName(key)})`, advice)
}

function upgradeConfig(config: Config<ConfigSchema>): Config<ConfigSchema> {
  if (config['http.console'] === false) {
    warnOfSetting('http.console', 'omit it, and restrict access with "--token" or a login')
  }
  return { ...upgradeToken(config), ...upgradeAllowRemote(config) }
}

function upgradeToken(config: Config<ConfigSchema>): Config<ConfigSchema> {
  const [deprecatedToken, currentToken] = [
    config['http.token'] as Secret,
    config['token'] as Secret,
  ]
  if (deprecatedToken.isEmpty) return {}
  warnOfSetting('http.token', 'use "--token" (SETTEE_TOKEN)')
  if (currentToken.isEmpty || currentToken.matches(deprecatedToken.reveal()))
    return { token: deprecatedToken }
  throw bootError(
    'SETTEE_BOOT_BAD_OPTION',
    '"--http.token" and "--token" give different tokens; remove "--http.token" or SETTEE_HTTP_TOKEN',
  )
}

/**
 * `--allow-remote` lets the three old listeners accept plaintext from every address. It opens no
 * other listener, and it never widens what TLS or `--allow-plaintext` have restricted.
 */
function upgradeAllowRemote(config: Config<ConfigSchema>): Config<ConfigSchema> {
  if (config['allow-remote'] !== true) return {}
  const successors = '"--tls.cert", "--tls.key" and "--tls.ca", or "--allow-plaintext"'
  const hasSuccessor = ['tls.cert', 'tls.key', 'tls.ca', 'allow-plaintext'].some(
    (key) => config[key] !== '',
  )
  warnOfSetting(
    'allow-remote',
    hasSuccessor ? `it has no effect together with ${successors}` : `use ${successors}`,
  )
  if (hasSuccessor) return {}
  const remoteListeners = listenerNames.filter(
    (name) => !isLoopback(config[`${name}.host`] as string),
  )
  return {
    'allow-plaintext': remoteListeners.map((name) => `${name}=0.0.0.0/0,${name}=::/0`).join(','),
  }
}

/** The three old listeners, under their current names. */
function listComponents(listeners: readonly ListenerInfo[]): Old.Component[] {
  return listenerNames.flatMap((name) => listeners.find((one) => one.name === name) ?? [])
}

/**
 * The same listeners, under the names that the `ready` message and `ControlPlane.components` use.
 */
function labelComponents(listeners: readonly ListenerInfo[]): Old.Component[] {
  return listComponents(listeners).map((component) => ({
    ...component,
    name: componentNames[component.name as keyof typeof componentNames],
  }))
}

// ---- HTTP routes ------------------------------------------------------------------------------

const routes: readonly DeprecatedRoute[] = [
  {
    http: 'GET /overview',
    successor: '/api/v1/system/overview and /api/v1/tx/overview',
    answer: (_request, callApi) => readOverview(callApi),
  },
  {
    http: 'GET /services',
    successor: '/api/v1/registry/services',
    answer: async (_request, callApi) =>
      (await callApi<ServiceSummary[]>('/registry/services')).map(toOldService),
  },
  {
    http: 'GET /services/:dataId{.+}',
    successor: '/api/v1/registry/services/:dataId',
    async answer({ parameters }, callApi): Promise<Old.ServiceDetail> {
      const service = await callApi<ServiceDetail>(`/registry/services/${parameters['dataId']}`)
      const endpoints = service.endpoints.map(
        ({ address, application, zone, registeredAt, attributes }) => ({
          address,
          application,
          zone,
          registeredAt,
          attributes,
        }),
      )
      const subscribers = service.subscribers.map(
        ({ address, application, zone, pushedVersion }) => ({
          address,
          application,
          zone,
          pushedVersion,
        }),
      )
      return { ...toOldService(service), endpoints, subscribers }
    },
  },
  {
    http: 'GET /transactions',
    successor: '/api/v1/tx/transactions, where the parameter "query" is "text"',
    async answer({ query }, callApi): Promise<Old.TransactionPage> {
      const queryEntries = ['state', 'query', 'limit', 'before']
        .filter((name) => query.has(name))
        .map((name) => [name === 'query' ? 'text' : name, query.get(name)!])
      const address = `/tx/transactions?${new URLSearchParams(queryEntries).toString()}`
      const page = await callApi<Tx.TransactionPage>(address)
      return { ...page, items: page.items.map(toOldTransaction) }
    },
  },
  {
    http: 'GET /transactions/:xid',
    successor: '/api/v1/tx/transactions/:xid',
    answer: async ({ parameters }, callApi) =>
      toOldDetail(await callApi(`/tx/transactions/${parameters['xid']}`)),
  },
  {
    http: 'POST /transactions/:xid/branches/:branchId/repair',
    successor: 'the same path below /api/v1/tx, where the field "note" is "why"',
    async answer({ parameters: { xid, branchId }, body: { choice, by, note } }, callApi) {
      const address = `/tx/transactions/${xid}/branches/${branchId}/repair`
      try {
        return toOldDetail(await callApi(address, { choice, by, why: note }))
      } catch (cause) {
        if (!isSetteeError(cause, 'SETTEE_TX_REPAIR_REFUSED')) throw cause
        throw defineErrors(errors)('SETTEE_HTTP_REFUSED', cause.message, { cause })
      }
    },
  },
]

async function readOverview(callApi: CallApi): Promise<Old.Overview> {
  const { counts, waits, series } = await callApi<Tx.TransactionOverview>('/tx/overview')
  const services = await callApi<ServiceSummary[]>('/registry/services')
  const { version, startedAt, now, memoryBytes, dataDir, listeners } =
    await callApi<Overview>('/system/overview')
  return {
    version,
    startedAt,
    now,
    memoryBytes,
    dataDir,
    components: listComponents(listeners),
    transactions: counts,
    waits,
    services: {
      serviceCount: services.filter(({ endpointCount }) => endpointCount > 0).length,
      endpointCount: services.reduce((sum, { endpointCount }) => sum + endpointCount, 0),
      subscriberCount: services.reduce((sum, { subscriberCount }) => sum + subscriberCount, 0),
    },
    series,
  }
}

function toOldService(summary: ServiceSummary) {
  const { dataId, group, endpointCount, subscriberCount, version, changedAt } = summary
  return { dataId, group, endpointCount, subscriberCount, version, changedAt }
}

function toOldTransaction<Summary extends Tx.TransactionSummary>(transaction: Summary) {
  const { key: _key, reason: _reason, ...oldFields } = transaction
  return oldFields
}

function toOldDetail(transaction: Tx.TransactionDetail): Old.TransactionDetail {
  const branches = transaction.branches.map(
    ({ outcome: _outcome, lockedSince: _lockedSince, ...branch }) => branch,
  )
  const { failingBranch: _failingBranch, ...detail } = transaction
  const endedKind = transaction.status.includes('Commit') ? 'branchCommitted' : 'branchRolledBack'
  const timeline = transaction.timeline.map((entry): Old.TimelineEntry => ({
    ...entry,
    kind: entry.kind === 'branchResolved' ? endedKind : entry.kind,
  }))
  return { ...toOldTransaction(detail), branches, timeline }
}

const topics = new Map([
  ['overview', { address: '/overview', module: 'system' }],
  ['services', { address: '/services', module: 'registry' }],
  ['transactions', { address: '/transactions', module: 'tx' }],
])
const transactionTopic = 'transaction:'
const maxTopics = 8

function findTopic(topic: string): ReturnType<Compat['findTopic']> {
  if (!topic.startsWith(transactionTopic)) return topics.get(topic)
  const xid = topic.slice(transactionTopic.length)
  return { address: `/transactions/${encodeURIComponent(xid)}`, module: 'tx' }
}

function readTopics(query: URLSearchParams): readonly string[] | undefined {
  const text = query.get('topics')
  if (text === null) return undefined
  warnDeprecated('GET /api/v1/events?topics=', 'use /api/v1/events?follow=/tx/transactions')
  const names = text.split(',').filter((name) => name !== '')
  if (names.length === 0 || names.length > maxTopics) {
    throw bootError('SETTEE_HTTP_BAD_REQUEST', `topics must name 1 to ${maxTopics} topics`)
  }
  const unknownTopic = names.find((name) => findTopic(name) === undefined)
  if (unknownTopic === undefined) return names
  throw bootError('SETTEE_HTTP_BAD_REQUEST', `there is no topic ${JSON.stringify(unknownTopic)}`)
}

/** Everything above, in the form that the HTTP module takes. */
export function createCompat({ consoleDir }: DeprecatedOptions): Compat {
  return {
    settings,
    upgradeConfig,
    async findSiteDir(config, defaultDir) {
      if (consoleDir === undefined) return config['http.console'] ? defaultDir : undefined
      try {
        return await consoleDir
      } catch (error) {
        process.emitWarning(`the console cannot be served: ${messageOf(error)}`, 'SetteeWarning')
        return undefined
      }
    },
    describeReady: (listeners) => ({ components: labelComponents(listeners) }),
    routes,
    readTopics,
    findTopic,
  }
}

// ---- createControlPlane({ config }) -----------------------------------------------------------

/** The fields that `ControlPlaneOptions` had in earlier releases. */
export interface DeprecatedOptions {
  /** @deprecated Use `start({ argv })`. */
  readonly config?: ServerConfig
  /** @deprecated Omit it: the control plane serves the console that it ships. */
  readonly consoleDir?: Promise<string | undefined>
  /** @deprecated Use `start({ onFailed })`. */
  readonly onFailed?: (error: SetteeError) => void
}

/** @deprecated Use `App` and `RunningApp` of `@settee/boot`. */
export interface ControlPlane extends Service {
  readonly components: readonly Old.Component[]
  readonly consoleUrl: string
}

/** Returns undefined if no deprecated option is given. */
export function createDeprecatedControlPlane(
  app: App,
  { config, consoleDir, onFailed }: DeprecatedOptions,
): ControlPlane | undefined {
  if (config === undefined) {
    if (consoleDir === undefined && onFailed === undefined) return undefined
    const message =
      'createControlPlane() accepts "consoleDir" and "onFailed" only together with "config"'
    throw bootError('SETTEE_BOOT_BAD_OPTION', `${message}; use start({ onFailed })`)
  }
  warnDeprecated('createControlPlane({ config })', 'use createControlPlane().start({ argv })')
  const flags = Object.keys(schema)
    .map((key) => [key, config[key as keyof ServerConfig]] as const)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `--${key}=${value}`)
  // A program of that release does not use traces, so it must not occupy their well-known port.
  const argv = [...flags, '--observe.port=0']
  let runningApp: RunningApp | undefined
  const listeners = (): readonly ListenerInfo[] => runningApp?.listeners ?? plannedListeners(config)
  return {
    name: 'control plane',
    get components() {
      return labelComponents(listeners())
    },
    get consoleUrl() {
      return listeners().find(({ name }) => name === 'http')!.address
    },
    async start() {
      runningApp = await app.start({
        argv,
        ...(onFailed && { onFailed: (error) => onFailed(error as SetteeError) }),
      })
    },
    stop: async () => runningApp?.stop(),
  }
}

/** The addresses before the start, as configured. */
function plannedListeners(config: ServerConfig): ListenerInfo[] {
  const protocols = { tx: 'Seata v1, v2', registry: 'Bolt v1, v2', http: 'HTTP' }
  return listenerNames.map((name) => {
    const address = formatAddress(config[`${name}.host`], config[`${name}.port`])
    const scheme = name === 'http' ? 'http://' : ''
    return { name, address: scheme + address, protocol: protocols[name], connectionCount: 0 }
  })
}
