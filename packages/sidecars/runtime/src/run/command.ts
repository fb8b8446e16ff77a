/** `settee runtime run`. The launcher imports this file directly, so that it loads no server code. */
import { createRequire } from 'node:module'
import { access } from '@settee/access/internal/module'
import {
  createApp,
  exitCodeOf,
  http as httpModule,
  runUntilStopped,
  type App,
  type RunningApp,
} from '@settee/boot/internal'
import { handleOutputErrors, print, printError, usageError } from '@settee/boot/internal/cli'
import { dynamicSettings } from '@settee/config/internal'
import { guard } from '@settee/guard/internal/module'
import {
  readVariable,
  environmentName,
  isSetteeError,
  parseConfig,
  readTextFile,
} from '@settee/kit/internal'
import type { ConfigSchema } from '@settee/kit/internal'
import { queueSettings } from '@settee/mq/internal'
import { log } from '@settee/observe/internal/log'
import { observe } from '@settee/observe/internal/module'
import { rpcSettings } from '@settee/rpc/internal'
import { jobSettings } from '@settee/scheduler/internal'
import { RuntimeInstance, runtimeModule } from '../module.ts'
import { translateFlags } from './flags.ts'
import { daprVariables } from './settings.ts'

const { version } = createRequire(import.meta.url)('../../package.json') as { version: string }

const usage = 'usage: settee runtime run --app-id NAME [OPTIONS] [-- COMMAND]'

/** A successor could not take over the application's process, and threads would not share it. */
const unsupportedMeshSettings = ['mesh.name', 'mesh.workers', 'mesh.upgrade-socket']

interface OptionalModules {
  readonly hasSidecar: boolean
  /** The port of `--http.port`, with `/metrics`, `/ready` and `/health`. */
  readonly hasHttp: boolean
}

async function createRuntimeApp(
  name: string,
  command: readonly string[],
  { hasSidecar, hasHttp }: OptionalModules,
): Promise<App> {
  const app = createApp({ name, version })
  app.use([log, observe, guard, rpcSettings, queueSettings, jobSettings, access])
  if (hasSidecar)
    app.use((await import('@settee/mesh/internal/module')).sidecarModule({ hasControlPlane: true }))
  app.use([dynamicSettings, runtimeModule(command)])
  return hasHttp ? app.use(httpModule({ port: 0 })) : app
}

export async function listRunOptions(): Promise<ConfigSchema> {
  const { settings } = await createRuntimeApp('runtime', [], { hasSidecar: false, hasHttp: true })
  const own = Object.entries(settings).filter(([key]) => key.startsWith('runtime.'))
  // The help lists the groups in the order of their keys.
  return { ...Object.fromEntries(own), ...settings }
}

/** Runs until the application exits or the process is stopped, and then exits. */
export async function runRuntime(args: readonly string[]): Promise<void> {
  handleOutputErrors()
  const commandAt = args.includes('--') ? args.indexOf('--') : args.length
  for (const [name, key] of Object.entries(daprVariables)) {
    const ownName = environmentName(`runtime.${key}`)
    const text = readVariable(ownName) ?? readVariable(name)
    if (text !== undefined) process.env[ownName] = text
  }
  try {
    const argv = translateFlags(args.slice(0, commandAt))
    const app = await planRun(argv, args.slice(commandAt + 1))
    await runUntilStopped(app, argv, (running) => void supervise(running))
  } catch (error) {
    if (!isSetteeError(error)) throw error
    printError(error.message)
    process.exitCode = 2
  }
}

/** Reads the settings that decide the name and the modules of the process. */
async function planRun(argv: readonly string[], command: readonly string[]): Promise<App> {
  const isGiven = (module: string): boolean =>
    argv.some((argument) => argument.startsWith(`--${module}.`)) ||
    Object.keys(process.env).some((name) => name.startsWith(environmentName(`${module}.`)))
  const modules = { hasSidecar: isGiven('mesh'), hasHttp: isGiven('http') }
  const { settings } = await createRuntimeApp('runtime', command, modules)
  const schema: ConfigSchema = { ...settings, config: { type: 'string', default: '', summary: '' } }
  const sources = { argv, env: process.env }
  const path = String(parseConfig(schema, sources).config['config'])
  const file = path === '' ? undefined : { path, text: readTextFile(path) }
  if (/^kind: *["']?Configuration/m.test(file?.text ?? ''))
    throw usageError(`--config takes Settee's settings; give ${path} as a --resources-path`)
  const { config, positional } = parseConfig(schema, { ...sources, ...(file && { file }) })
  if (positional.length > 0) throw usageError(`put -- before "${positional[0]}"; ${usage}`)
  const name = String(config['runtime.app-id'])
  if (name === '') throw usageError(`${usage}; see settee runtime run --help`)
  if (!/^[A-Za-z0-9][\w-]{0,62}$/.test(name) || name === 'settee') {
    throw usageError(
      '--app-id must have 1 to 63 letters, digits, hyphens or underscores, and must not be "settee"',
    )
  }
  const unsupported = unsupportedMeshSettings.find((key) => config[key] !== schema[key]?.default)
  if (unsupported !== undefined)
    throw usageError(`--${unsupported} needs a sidecar in its own process; use settee mesh run`)
  return createRuntimeApp(name, command, modules)
}

async function supervise(running: RunningApp): Promise<void> {
  const { modules, controlPlane } = running.context
  const { runtime, supervisor, listeners } = modules
    .map(({ instance }) => instance)
    .find((instance) => instance instanceof RuntimeInstance)!
  const [http, grpc] = listeners.map(({ address }) => address)
  const warning = controlPlane.isAway
    ? `, but no control plane answers at ${controlPlane.urls.join(' or ')} yet`
    : ''
  print(`the runtime of ${runtime.appId} serves HTTP at ${http} and gRPC at ${grpc}${warning}`)
  // A signal ends the process elsewhere, so the exit code is set at the last moment.
  process.once('exit', () => (process.exitCode ||= supervisor.exitCode))
  try {
    await supervisor.launch()
    if (runtime.phase === 'ready' && runtime.app !== undefined) print(`${runtime.appId} is ready`)
    await supervisor.ended
  } catch (error) {
    if (!isSetteeError(error)) throw error
    printError(error.message)
    process.exitCode = exitCodeOf(error)
  }
  await running.stop()
  process.exit()
}
