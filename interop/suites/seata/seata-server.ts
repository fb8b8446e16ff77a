/**
 * The original Seata server as a child process: file store, no configuration centre, everything it
 * writes in a temporary folder. It can be killed with SIGKILL and started again on its files. Its
 * jars come from Maven Central by the pom of interop/java/seata-server.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { unverifiedStart, buildJava } from '@settee/interop/java'

/** The newest server on Maven Central; each release is a profile of the pom. */
export const seataServerVersion = '2.0.0'

export interface SeataServerOptions {
  /** JVM options. Default: a small heap and a quick start, which is unsuitable for benchmarks. */
  readonly jvmOptions?: readonly string[]
  /** Settings of the server, as `seata.transport.threadFactory…`. */
  readonly properties?: Readonly<Record<string, string>>
}

export interface SeataServer {
  /** `127.0.0.1:port`; stays over restarts. */
  readonly address: string
  /** The process id of the current JVM. */
  readonly pid: number
  /** What the server has logged, the last restart included. */
  readonly log: () => string
  /** Kills it with SIGKILL and waits until it is gone. */
  kill(): Promise<void>
  /** Starts it again on the same port with the same files; resolves when it listens. */
  restart(): Promise<void>
  /** Kills it and removes its files. */
  stop(): Promise<void>
}

const smallJvm = ['-Xmx512m', ...unverifiedStart]
const startTimeoutMs = 240_000
const project = join(import.meta.dirname, '../../java/seata-server')

export function buildSeataServer(): void {
  buildJava(project, seataServerVersion)
}

/**
 * Fetches the jars when that is needed, starts the server and waits until it listens: 5 to 10 s.
 * @throws with what to install, or with the log of a server that did not start.
 */
export async function startSeataServer(options: SeataServerOptions = {}): Promise<SeataServer> {
  buildSeataServer()
  const folder = await mkdtemp(join(tmpdir(), 'settee-seata-server-'))
  const logFile = join(folder, 'out.log')
  const [port, consolePort] = [await freePort(), await freePort()]
  const log = (): string => readFileSync(logFile, 'utf8')
  let child: ChildProcess | undefined
  const killAtExit = (): void => void child?.kill('SIGKILL')
  process.once('exit', killAtExit)

  async function start(): Promise<void> {
    const output = openSync(logFile, 'a')
    child = spawn('java', argumentsOf(options, { folder, port, consolePort }), {
      cwd: folder,
      stdio: ['ignore', output, output],
    })
    // `whenListening` reports the failure when it sees that the process has exited.
    child.on('error', () => {})
    await whenListening(child, port).catch(async (error: unknown) => {
      await kill()
      throw new Error(`the Seata server did not start:\n${log().slice(-4000)}`, { cause: error })
    })
  }

  async function kill(): Promise<void> {
    const victim = child
    child = undefined
    if (victim?.pid === undefined || isGone(victim)) return
    const exited = once(victim, 'exit')
    victim.kill('SIGKILL')
    await exited
  }

  async function stop(): Promise<void> {
    process.off('exit', killAtExit)
    await kill()
    await rm(folder, { recursive: true, force: true })
  }

  await start().catch(async (error: unknown) => {
    await stop()
    throw error
  })
  return {
    address: `127.0.0.1:${port}`,
    get pid() {
      return child!.pid!
    },
    log,
    kill,
    restart: start,
    stop,
  }
}

function argumentsOf(
  { jvmOptions = smallJvm, properties = {} }: SeataServerOptions,
  own: { readonly folder: string; readonly port: number; readonly consolePort: number },
): string[] {
  const { target } = buildJava(project, seataServerVersion)
  const mode = properties['store.mode'] ?? 'file'
  const all = {
    'user.home': own.folder,
    'user.timezone': 'UTC',
    'server.port': String(own.consolePort),
    'seata.config.type': 'file',
    'seata.registry.type': 'file',
    'seata.store.mode': mode,
    ...properties,
  }
  return [
    ...jvmOptions,
    ...Object.entries(all).map(([key, value]) => `-D${key}=${value}`),
    '-cp',
    join(target, 'lib', '*'),
    'io.seata.server.ServerApplication',
    '-p',
    String(own.port),
    '-m',
    mode,
    '-h',
    '127.0.0.1',
    '-n',
    '1',
  ]
}

async function whenListening(child: ChildProcess, port: number): Promise<void> {
  const deadlineMs = performance.now() + startTimeoutMs
  while (!(await isListening(port))) {
    if (child.pid === undefined || isGone(child)) throw new Error('its process has ended')
    if (performance.now() > deadlineMs) throw new Error(`no port within ${startTimeoutMs} ms`)
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

function isGone(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null
}
