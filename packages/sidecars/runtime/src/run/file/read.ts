/** Reads a run file, `dapr.yaml`, into the command line of each application's runtime. */
import { existsSync, realpathSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { Field, parseDataFile, readTextFile } from '@settee/kit/internal'
import { badOption } from '../../errors.ts'
import { appIdRule, isAppId } from '../app-id.ts'
import { findDaprDefaults, ifExists } from '../dapr-folder.ts'

const logDestinations = ['console', 'file', 'fileAndConsole'] as const
export type LogDestination = (typeof logDestinations)[number]

export interface RunFileApp {
  readonly appId: string
  readonly folder: string
  /** Flags of `dapr run`. */
  readonly flags: readonly string[]
  readonly command: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly appLog: LogDestination
  readonly runtimeLog: LogDestination
  /** The applications that must be ready first; undefined if the file does not say. */
  readonly dependsOn: readonly string[] | undefined
  /** How long other applications wait for this one. */
  readonly readyTimeoutMs: number
}

/** The keys that mean the same as a flag. */
const flagsOfKeys: Readonly<Record<string, string>> = {
  apiListenAddresses: 'dapr-listen-addresses',
  appChannelAddress: 'app-channel-address',
  appHealthCheckPath: 'app-health-check-path',
  appHealthProbeInterval: 'app-health-probe-interval',
  appHealthProbeTimeout: 'app-health-probe-timeout',
  appHealthThreshold: 'app-health-threshold',
  appMaxConcurrency: 'app-max-concurrency',
  appProtocol: 'app-protocol',
  appSSL: 'app-ssl',
  daprInternalGRPCPort: 'dapr-internal-grpc-port',
  enableApiLogging: 'enable-api-logging',
  enableAppHealthCheck: 'enable-app-health-check',
  enableProfiling: 'enable-profiling',
  logLevel: 'log-level',
  maxBodySize: 'max-body-size',
  metricsPort: 'metrics-port',
  placementHostAddress: 'placement-host-address',
  profilePort: 'profile-port',
  readBufferSize: 'read-buffer-size',
  schedulerHostAddress: 'scheduler-host-address',
  unixDomainSocket: 'unix-domain-socket',
}

const portFlags = { appPort: 'app-port', daprHTTPPort: 'http-port', daprGRPCPort: 'grpc-port' }
const sharedKeys = [
  ...Object.keys(flagsOfKeys),
  'appLogDestination',
  'configFilePath',
  'daprdLogDestination',
  'env',
  'readyTimeout',
  'resourcesPath',
  'resourcesPaths',
  'runtimePath',
]
const appKeys = [
  ...sharedKeys,
  ...Object.keys(portFlags),
  'appDirPath',
  'appID',
  'command',
  'dependsOn',
]
const defaultReadyTimeoutMs = 120_000

/** Returns the real path. @param path of a file, or of a folder with `dapr.yaml`. */
export function findRunFile(path: string): string {
  const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory()
  const file = isFolder ? join(path, 'dapr.yaml') : path
  if (!existsSync(file)) throw badOption(`the run file ${resolve(file)} does not exist`)
  return join(realpathSync(dirname(file)), basename(file))
}

/** @throws SETTEE_RUNTIME_BAD_OPTION, SETTEE_CONFIG_BAD_FILE. */
export function readRunFile(path: string, warn: (message: string) => void): readonly RunFileApp[] {
  const { fields, positionOf } = parseDataFile(readTextFile(path), path, 'yaml')
  const root = new Field(fields, { positionOf, isNullAbsent: true, createError: badOption })
  const [shared, entries] = [root.get('common'), root.get('apps').items()]
  if (entries.length === 0) root.get('apps').refuse('must list an application')
  warnOfUnknownKeys(root, ['version', 'name', 'common', 'apps'], warn)
  warnOfUnknownKeys(shared, sharedKeys, warn)
  for (const entry of entries) warnOfUnknownKeys(entry, appKeys, warn)
  const apps = entries.map((entry) => readApp(entry, shared, dirname(path)))
  for (const [index, app] of apps.entries()) {
    if (apps.findIndex(({ appId }) => appId === app.appId) < index)
      entries[index]!.refuse(`repeats the app id "${app.appId}"`)
    checkDependencies([app.appId], apps, entries[index]!.get('dependsOn'))
  }
  return apps
}

/** Dapr ignores such keys. */
function warnOfUnknownKeys(
  mapping: Field,
  keys: readonly string[],
  warn: (message: string) => void,
): void {
  for (const field of mapping.entries().filter(({ key }) => !keys.includes(key)))
    warn(field.describe('has no effect'))
}

function readApp(entry: Field, shared: Field, base: string): RunFileApp {
  const pick = (key: string): Field =>
    entry.get(key).isSet || !sharedKeys.includes(key) ? entry.get(key) : shared.get(key)
  const folder = readPath(entry.get('appDirPath'), base)
  const appId = entry.get('appID').text('') || basename(folder)
  if (!isAppId(appId)) entry.get('appID').refuse(`${appIdRule}, but it is "${appId}"`)
  const portOf = (key: string): number => Math.max(0, entry.get(key).integer(-1, 65_535, 0))
  const variables = [...shared.get('env').entries(), ...entry.get('env').entries()]
  return {
    appId,
    folder,
    flags: [
      `--app-id=${appId}`,
      // Also those that are 0, because the variables of the shell would otherwise apply.
      ...Object.entries(portFlags).map(([key, flag]) => `--${flag}=${portOf(key)}`),
      ...Object.entries(flagsOfKeys)
        .filter(([key]) => !['', '0'].includes(pick(key).text('')))
        .map(([key, flag]) => `--${flag}=${pick(key).text()}`),
      ...readResourceFlags(entry, shared, folder, base),
    ],
    command: entry.get('command').optional((list) => list.items().map((one) => one.text())) ?? [],
    env: Object.fromEntries(variables.map((field) => [field.key, field.text('')])),
    appLog: pick('appLogDestination').oneOf(logDestinations, 'fileAndConsole'),
    runtimeLog: pick('daprdLogDestination').oneOf(logDestinations, 'file'),
    dependsOn: entry.get('dependsOn').optional((list) => list.list().map((one) => one.text())),
    readyTimeoutMs: pick('readyTimeout').durationMs(1, defaultReadyTimeoutMs),
  }
}

/** The order is: the application's keys, its folder `.dapr`, the shared keys, the user's `.dapr`. */
function readResourceFlags(
  entry: Field,
  shared: Field,
  folder: string,
  base: string,
): readonly string[] {
  const own = (...keys: string[]): readonly string[] => readPaths(entry, keys, folder)
  const inherited = (...keys: string[]): readonly string[] => readPaths(shared, keys, base)
  const defaults = findDaprDefaults(own('runtimePath')[0] ?? inherited('runtimePath')[0])
  const resources = [
    own('resourcesPaths', 'resourcesPath'),
    [ifExists(join(folder, '.dapr', 'resources'))],
    inherited('resourcesPaths', 'resourcesPath'),
    [defaults.components],
  ].find(([first]) => first !== undefined)
  const config =
    own('configFilePath')[0] ??
    ifExists(join(folder, '.dapr', 'config.yaml')) ??
    inherited('configFilePath')[0] ??
    defaults.config
  return [
    ...(resources ?? []).map((path) => `--resources-path=${path}`),
    ...(config === undefined ? [] : [`--dapr-config=${config}`]),
  ]
}

function readPaths(mapping: Field, keys: readonly string[], base: string): readonly string[] {
  const fields = keys.flatMap((key) => mapping.get(key).list())
  return fields.filter((field) => field.text() !== '').map((field) => readPath(field, base))
}

function readPath(field: Field, base: string): string {
  const path = resolve(base, field.nonEmptyText().replace(/^~(?=\/|$)/, homedir))
  return existsSync(path) ? path : field.refuse(`names ${path}, which does not exist`)
}

function checkDependencies(
  chain: readonly string[],
  apps: readonly RunFileApp[],
  field: Field,
): void {
  const app = apps.find(({ appId }) => appId === chain.at(-1))
  if (app === undefined) field.refuse(`needs "${chain.at(-1)}", which is not in this file`)
  for (const appId of app.dependsOn ?? []) {
    if (chain.includes(appId)) field.refuse(`has a cycle: ${[...chain, appId].join(', ')}`)
    checkDependencies([...chain, appId], apps, field)
  }
}
