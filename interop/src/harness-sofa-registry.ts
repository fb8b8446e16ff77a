/** A real SOFARegistry in one JVM. It stores nothing, so each start begins empty. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '@settee/test-support/until'
import { quickStart, buildJava, type JavaBuild } from './harness-java.ts'
import { isIsolated } from './harness-network.ts'

export const sofaRegistryVersion = '6.3.0'

export interface SofaRegistryOptions {
  /** A temporary folder for its logs. */
  readonly home: string
  /** System properties, such as `session.server.dataChangeDebouncingMillis`. */
  readonly properties?: Readonly<Record<string, string>>
  /** Default: a small JVM that starts quickly. A benchmark should pass its own. */
  readonly jvmArguments?: readonly string[]
}

export interface SofaRegistry {
  readonly pid: number
  /** `host:port` of the HTTP port that clients are configured with. */
  readonly address: string
  /** Kills the JVM. Harmless when it has ended. */
  stop(): Promise<void>
}

/** The HTTP ports of the meta, data and session server. */
const healthPorts = [9615, 9622, 9603]
const startTimeoutMs = 600_000
const smallJvm = ['-Xmx768m', ...quickStart]
const openedPackages = ['lang', 'util', 'util.concurrent', 'math', 'net']

export function buildSofaRegistry(): JavaBuild {
  return buildJava(join(import.meta.dirname, '../java/sofa-registry'), sofaRegistryVersion)
}

/** @throws unless the process runs in `runIsolated`, because the server opens every interface. */
export async function startSofaRegistry(options: SofaRegistryOptions): Promise<SofaRegistry> {
  if (!isIsolated()) throw new Error('SOFARegistry listens on all interfaces; use runIsolated()')
  const { home, jvmArguments = smallJvm } = options
  mkdirSync(home, { recursive: true })
  const logFile = join(home, 'sofa-registry.log')
  const log = openSync(logFile, 'a')
  const properties = Object.entries({ 'user.home': home, ...options.properties })
  const words = [
    ...jvmArguments,
    ...openedPackages.map((name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`),
    ...properties.map(([name, value]) => `-D${name}=${value}`),
    '-cp',
    buildSofaRegistry().classPath,
    'com.alipay.sofa.registry.server.integration.RegistryApplication',
  ]
  const child = spawn('java', words, { cwd: home, stdio: ['ignore', log, log] })
  closeSync(log)
  let hasEnded = false
  const ended = once(child, 'close').catch(() => {})
  void ended.then(() => (hasEnded = true))
  const kill = (): void => void child.kill('SIGKILL')
  const exit = (): never => process.exit(1)
  process.once('exit', kill).once('SIGTERM', exit)
  const stop = async (): Promise<void> => {
    process.off('exit', kill).off('SIGTERM', exit)
    kill()
    await ended
  }
  try {
    const isSettled = async (): Promise<boolean> =>
      hasEnded || !(await Promise.all(healthPorts.map(isHealthy))).includes(false)
    await until(isSettled, { what: 'SOFARegistry', timeoutMs: startTimeoutMs, intervalMs: 500 })
    if (hasEnded) throw new Error(`SOFARegistry has ended; see ${logFile}`)
  } catch (error) {
    await stop()
    throw error
  }
  return { pid: child.pid!, address: '127.0.0.1:9603', stop }
}

async function isHealthy(port: number): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(5000)
    const response = await fetch(`http://127.0.0.1:${port}/health/check`, { signal })
    return (await response.text()).includes('"success":true')
  } catch {
    return false
  }
}
