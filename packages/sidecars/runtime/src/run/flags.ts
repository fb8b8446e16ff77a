/** Translates the command line of `dapr run` into Settee's settings. */
import { usageError } from '@settee/boot/internal/cli'
import type { ConfigSchema } from '@settee/kit/internal'
import { runtimeSettings } from './settings.ts'

export interface CommandLine {
  /** Each has the form `--KEY=VALUE`, or `--KEY` for a switch. */
  readonly flags: readonly string[]
  readonly command: readonly string[]
  /** The flags that were given, and have no effect. */
  readonly ignored: readonly string[]
  readonly runFile: string | undefined
  /** The parent of the folder `.dapr`. */
  readonly runtimePath: string | undefined
}

const renamedFlags: ReadonlyMap<string, string> = new Map([
  ['-a', 'app-id'],
  ['-p', 'app-port'],
  ['-P', 'app-protocol'],
  ['-H', 'http-port'],
  ['-G', 'grpc-port'],
  ['-I', 'rpc.port'],
  ['-M', 'http.port'],
  ['-d', 'resources-path'],
  ['-c', 'config'],
  ['-f', 'run-file'],
  ['-k', 'kubernetes'],
  ['-u', 'unix-domain-socket'],
  ['--dapr-http-port', 'http-port'],
  ['--dapr-grpc-port', 'grpc-port'],
  ['--dapr-internal-grpc-port', 'rpc.port'],
  ['--metrics-port', 'http.port'],
  ['--components-path', 'resources-path'],
  ['--app-channel-address', 'app-host'],
  ['--dapr-listen-addresses', 'api-host'],
  ['--log-level', 'log.level'],
])

const daprSwitches: ReadonlySet<string> = new Set([
  'app-ssl',
  'enable-api-logging',
  'enable-app-health-check',
  'enable-profiling',
  'kubernetes',
  'log-as-json',
])

/** They tune diagnostics, or name services that the control plane replaces. */
const ignoredFlags: ReadonlySet<string> = new Set([
  'app-health-probe-interval',
  'app-health-probe-timeout',
  'app-health-threshold',
  'dapr-http-read-buffer-size',
  'enable-api-logging',
  'enable-profiling',
  'log-as-json',
  'placement-host-address',
  'profile-port',
  'read-buffer-size',
  'scheduler-host-address',
])

/** They ask for something that the application relies on. */
const refusedFlags: ReadonlyMap<string, string> = new Map([
  ['app-ssl', 'let the application accept plain HTTP or gRPC on loopback'],
  ['dapr-block-shutdown-duration', 'use --exit-timeout'],
  ['kubernetes', 'deploy the runtime as a sidecar container'],
  ['unix-domain-socket', 'use the ports, and set DAPR_API_TOKEN to keep other programs out'],
])

/** The flags that this file reads itself. */
const ownFlags = ['app-health-check-path', 'enable-app-health-check', 'run-file', 'runtime-path']

type Flag = readonly [key: string, value: string | undefined]

/**
 * As in Dapr, the command needs `--` before it only if it has flags. Also expands `--app-id` to
 * `--runtime.app-id`.
 *
 * @param schema tells which of Settee's flags take no value.
 * @throws a usage error.
 */
export function readCommandLine(args: readonly string[], schema: ConfigSchema): CommandLine {
  const { given, command } = splitArguments(args, schema)
  const active = given.filter(([key, value]) => !(daprSwitches.has(key) && value === 'false'))
  for (const [key] of active) {
    const advice = refusedFlags.get(key)
    if (advice !== undefined) throw usageError(`Dapr's flag --${key} is not supported; ${advice}`)
  }
  const values = new Map(active)
  const ignored = [...values.keys()].filter((key) => ignoredFlags.has(key))
  const flags = active.filter(([key]) => !ignoredFlags.has(key) && !ownFlags.includes(key))
  if (values.has('enable-app-health-check')) {
    if (values.get('app-protocol') === 'grpc' || !(Number(values.get('app-port')) > 0))
      ignored.push('enable-app-health-check')
    else {
      const path = values.get('app-health-check-path') ?? '/healthz'
      flags.unshift(['app-ready-path', path.replace(/^\/?/, '/')])
    }
  }
  return {
    flags: flags.flatMap(translateValue).map(formatFlag),
    command,
    ignored: ignored.map((key) => `--${key}`),
    runFile: values.get('run-file'),
    runtimePath: values.get('runtime-path'),
  }
}

function splitArguments(
  args: readonly string[],
  schema: ConfigSchema,
): { readonly given: readonly Flag[]; readonly command: readonly string[] } {
  const given: Flag[] = []
  const command: string[] = []
  const rest = [...args]
  for (let next = rest.shift(); next !== undefined && next !== '--'; next = rest.shift()) {
    const [, name, inline] = /^(--[^=]+|-[a-zA-Z])=?(.*)$/s.exec(next) ?? []
    const key = renamedFlags.get(name ?? '') ?? /^--(?:runtime\.)?(.+)/s.exec(name ?? '')?.[1]
    if (key === undefined) {
      if (next.startsWith('-') && command.length === 0)
        throw usageError(`${next} is not a flag; see settee runtime run --help`)
      command.push(next)
    } else if (next !== name) given.push([key, inline])
    else if (daprSwitches.has(key) || schema[qualify(key)]?.type === 'boolean')
      given.push([key, undefined])
    else if (rest.length > 0 && !rest[0]!.startsWith('--')) given.push([key, rest.shift()])
    else if (ownFlags.includes(key)) throw usageError(`${name} needs a value`)
    // The parser of settings reports the missing value, or the unknown flag.
    else given.push([key, undefined])
  }
  return { given, command: [...command, ...rest] }
}

function translateValue(flag: Flag): readonly Flag[] {
  const [key, value] = flag
  if (value === undefined) return [flag]
  // Dapr's value for "not set".
  if (value === '-1' && /port$|concurrency$/.test(key)) return []
  switch (key) {
    case 'max-body-size':
      return [[key, value.endsWith('i') ? `${value}B` : value]]
    case 'dapr-http-max-request-size':
      return [['max-body-size', `${value}MiB`]]
    case 'dapr-graceful-shutdown-seconds':
      return [['drain-timeout', `${value}s`]]
    case 'log.level':
      return [[key, value.toLowerCase().replace(/^(fatal|panic)$/, 'error')]]
    case 'api-host':
      return [[key, value.split(',', 1)[0]!.replace(/^\[(.*)\]$/, '$1')]]
    default:
      return [flag]
  }
}

function qualify(key: string): string {
  return Object.hasOwn(runtimeSettings, key) ? `runtime.${key}` : key
}

function formatFlag([key, value]: Flag): string {
  return `--${qualify(key)}${value === undefined ? '' : `=${value}`}`
}
