/** Reads the settings that decide the name, the modules and the control plane of a runtime. */
import { randomBytes } from 'node:crypto'
import { printError, usageError } from '@settee/boot/internal/cli'
import { environmentName, parseConfig, readTextFile, readVariable } from '@settee/kit/internal'
import type { ConfigSchema } from '@settee/kit/internal'
import { appIdRule, isAppId } from './app-id.ts'
import { findDaprDefaults } from './dapr-folder.ts'
import { readCommandLine } from './flags.ts'
import { createRuntimeApp, type OptionalModules } from './runtime-app.ts'
import { daprVariables } from './settings.ts'

export interface Plan {
  readonly appId: string
  readonly appPort: number
  readonly argv: readonly string[]
  readonly command: readonly string[]
  readonly modules: OptionalModules
  readonly url: string
  /** Whether nothing names a control plane, so that the defaults of `dapr run` apply. */
  readonly isLocal: boolean
}

/** A successor could not take over the application's process, and threads would not share it. */
const unsupportedMeshSettings = ['mesh.name', 'mesh.workers', 'mesh.upgrade-socket']

/** @throws a usage error, or an error about a setting. */
export async function planRun(args: readonly string[]): Promise<Plan> {
  for (const [name, key] of Object.entries(daprVariables)) {
    const ownName = environmentName(`runtime.${key}`)
    const text = readVariable(ownName) ?? readVariable(name)
    if (text !== undefined) process.env[ownName] = text
  }
  const roughFlags = readCommandLine(args, {}).flags
  const modules = {
    hasSidecar: isGiven('mesh.', roughFlags),
    hasHttp: isGiven('http.', roughFlags),
  }
  const { settings } = await createRuntimeApp('runtime', modules)
  const schema: ConfigSchema = { ...settings, config: { type: 'string', default: '', summary: '' } }
  const { flags, command, ignored, runtimePath } = readCommandLine(args, schema)
  if (ignored.length > 0) printError(`Settee ignores ${ignored.join(', ')}`)
  const argv = flags.map(redirectDaprConfig)
  const sources = { argv, env: process.env }
  const path = String(parseConfig(schema, sources).config['config'])
  const file = path === '' ? undefined : { path, text: readTextFile(path) }
  const { config } = parseConfig(schema, { ...sources, ...(file && { file }) })
  const unsupported = unsupportedMeshSettings.find((key) => config[key] !== schema[key]?.default)
  if (unsupported !== undefined)
    throw usageError(`--${unsupported} needs a sidecar in its own process; use settee mesh run`)
  const appId = String(config['runtime.app-id']) || inventAppId()
  if (!isAppId(appId)) throw usageError(`--app-id ${appIdRule}`)
  // A deployed runtime must wait for its control plane, because a new one would have no state.
  const isLocal =
    file === undefined &&
    !['url', 'token', 'tls.'].some((prefix) => isGiven(prefix, argv)) &&
    readVariable('NODE_ENV') !== 'production'
  if (isLocal && config['runtime.resources-path'] === '') argv.push(...useDaprFolder(runtimePath))
  return {
    appId,
    appPort: Number(config['runtime.app-port']),
    argv: [...(isLocal ? useDaprConfig(config['runtime.dapr-config'], runtimePath) : []), ...argv],
    command,
    modules,
    url: String(config['url']),
    isLocal,
  }
}

function isGiven(prefix: string, flags: readonly string[]): boolean {
  return (
    flags.some((flag) => flag.startsWith(`--${prefix}`)) ||
    Object.keys(process.env).some((name) => name.startsWith(environmentName(prefix)))
  )
}

/** `--config` names Dapr's `Configuration` or a file with Settee's settings. */
function redirectDaprConfig(flag: string): string {
  const path = /^--config=(.+)/s.exec(flag)?.[1]
  const isDapr = path !== undefined && /^(apiVersion|kind|spec) *:/m.test(readTextFile(path))
  return isDapr ? `--runtime.dapr-config=${path}` : flag
}

function inventAppId(): string {
  const appId = `app-${randomBytes(4).toString('hex')}`
  printError(`without --app-id, the application is "${appId}"; its next run will not see its state`)
  return appId
}

function useDaprFolder(runtimePath: string | undefined): readonly string[] {
  const { components } = findDaprDefaults(runtimePath)
  if (components === undefined) return []
  printError(`without --resources-path, the components are those in ${components}`)
  return [`--runtime.resources-path=${components}`]
}

function useDaprConfig(given: unknown, runtimePath: string | undefined): readonly string[] {
  const { config } = findDaprDefaults(runtimePath)
  return given === '' && config !== undefined ? [`--runtime.dapr-config=${config}`] : []
}
