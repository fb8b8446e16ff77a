/** Starts, kills, pauses and stops the shop's child processes. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { ListenerInfo } from '@settee/boot'

/** @param source is `log` for a warning or an error that a process has logged. */
export type Reporter = (message: string, source?: 'log') => void

export interface ProcessOptions {
  readonly name: string
  readonly script: string
  readonly args?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** A command prefix that runs Node elsewhere, such as in a network namespace. */
  readonly enter?: readonly string[]
  /** Stops the process if it is not ready yet. */
  readonly signal?: AbortSignal
  /** Receives each warning and error that the process logs. */
  readonly onProblem: Reporter
}

/** What the shop needs of a service's process, in any language. */
export interface ServiceProcess {
  readonly name: string
  readonly pid: number
  /** The addresses on which the process listens. */
  readonly listeners: readonly ListenerInfo[]
  /** Sends SIGKILL, so the process cannot clean up. */
  kill(): Promise<void>
  /** Sends SIGTERM, and SIGKILL if the process has not exited after `limitMs` (default 5 s). */
  stop(limitMs?: number): Promise<void>
}

export interface RunningProcess extends ServiceProcess {
  /** Sends SIGSTOP to simulate a frozen machine. Returns a function that resumes the process. */
  pause(): () => void
  /** Announces that the process will exit by itself, with this code (default 0). */
  expectExit(code?: number): void
  readonly exited: Promise<unknown>
  /** The last line on stderr that was not a log record. Undefined until the process has exited. */
  readonly lastLine: string | undefined
}

/**
 * The time limit for a process to become ready. It is long, because a node replays its journal
 * while the shop is under load.
 */
const readyLimitMs = 90_000
const stopLimitMs = 5000
/**
 * The advice that a service logs if it starts while the control plane is down. The shop removes it
 * from the output, because the shop has set SETTEE_URL correctly and restarts the control plane
 * itself.
 */
const startAdvice = '; start it, or correct SETTEE_URL'

/** Node's options for a child process. */
export const nodeOptions: readonly string[] = [
  // Installed packages contain their sources too, but Node does not run those.
  ...(import.meta.url.endsWith('.ts') ? ['--conditions=@settee/source'] : []),
  '--disable-warning=ExperimentalWarning',
]

/** Starts a process and waits until it is ready. If it fails, throws with its last error output. */
export async function startProcess(options: ProcessOptions): Promise<RunningProcess> {
  const { name, script, args = [], env = {}, enter = [], onProblem } = options
  const [execPath, ...execPrefixArgs] = [...enter, process.execPath]
  const child = fork(script, [...args], {
    env: { ...environmentWithoutSettee(), ...env },
    execPath,
    execArgv: [...execPrefixArgs, ...nodeOptions],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    // Start the child in its own process group. Otherwise Ctrl-C would reach the child directly,
    // and kill it if it is still starting.
    detached: true,
  })
  let errorOutput = ''
  let lastPlainLine = ''
  createInterface({ input: child.stderr! }).on('line', (line) => {
    const { level, message } = readLogLine(line)
    if (level === 'warn' || level === 'error')
      onProblem(`${name}: ${message.replace(startAdvice, '')}`, 'log')
    if (level === undefined) lastPlainLine = message
    if (level !== 'info') errorOutput = `${errorOutput}${message}\n`.slice(-2000)
  })
  const abort = (): void => void child.kill('SIGTERM')
  if (options.signal?.aborted) abort()
  options.signal?.addEventListener('abort', abort)
  const listeners = await whenReady(child, name, () => errorOutput).finally(() =>
    options.signal?.removeEventListener('abort', abort),
  )
  const exited = once(child, 'exit')
  let lastLine: string | undefined
  let expectedCode: number | undefined
  child.once('close', (code, signal) => {
    lastLine = lastPlainLine
    if (child.killed || code === expectedCode) return
    onProblem(`${name} exited unexpectedly (${code ?? signal}): ${errorOutput}`)
  })
  return {
    name,
    pid: child.pid!,
    listeners,
    async kill() {
      child.kill('SIGKILL')
      await exited
    },
    expectExit: (code = 0) => void (expectedCode = code),
    exited,
    get lastLine() {
      return lastLine
    },
    pause() {
      const resume = (): void => {
        process.off('exit', resume)
        if (child.exitCode === null && child.signalCode === null)
          process.kill(child.pid!, 'SIGCONT')
      }
      // Resume the child on exit, or it would never notice that its parent is gone.
      process.on('exit', resume).kill(child.pid!, 'SIGSTOP')
      return resume
    },
    async stop(limitMs = stopLimitMs) {
      if (child.exitCode !== null || child.signalCode !== null) return
      child.kill('SIGTERM')
      const limit = setTimeout(() => child.kill('SIGKILL'), limitMs)
      await exited
      clearTimeout(limit)
    },
  }
}

/** Parses a JSON log record. Any other line, such as a startup error, has no level. */
function readLogLine(line: string): { readonly level?: string; readonly message: string } {
  if (!line.startsWith('{"level"')) return { message: line }
  return JSON.parse(line) as { readonly level: string; readonly message: string }
}

/** Removes `SETTEE_*` variables, which are meant for the user's own Settee and not for the shop. */
export function environmentWithoutSettee(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('SETTEE_')),
  )
}

function whenReady(
  child: ChildProcess,
  name: string,
  errorOutput: () => string,
): Promise<readonly ListenerInfo[]> {
  return new Promise((resolve, reject) => {
    const fail = (why: string): void => {
      child.kill('SIGKILL')
      reject(new ProcessFailure(errorOutput().trim() || `${name} ${why}`))
    }
    const limit = setTimeout(() => fail('did not become ready in time'), readyLimitMs)
    const onExit = (code: number | null): void => {
      clearTimeout(limit)
      fail(`exited with code ${code}`)
    }
    child.once('exit', onExit)
    child.on('message', (message: { kind: string; listeners: readonly ListenerInfo[] }) => {
      if (message.kind !== 'ready') return
      clearTimeout(limit)
      child.off('exit', onExit)
      resolve(message.listeners)
    })
  })
}

/** A process failed. The message is its own error output, and can be printed as it is. */
export class ProcessFailure extends Error {}
