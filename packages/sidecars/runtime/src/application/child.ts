/** The application as a child process. It gets its own process group, which is signalled as a whole. */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process'
import { constants } from 'node:os'
import { messageOf, sleep, type Clock, type Logger } from '@settee/kit/internal'

/**
 * Waits until its input closes, which happens if the runtime is killed, and then ends the group. An
 * application without its runtime would keep its port, and make the restart fail.
 */
const watchdogScript = 'read _; kill -TERM -$0 && sleep 2 && kill -KILL -$0'
const pollIntervalMs = 20
/** The exit code of shells for a command that cannot be started. */
const notStartedExitCode = 127

export class ChildApplication {
  /** Resolves with the exit code; after a signal it is 128 plus the signal's number, as in shells. */
  readonly exited: Promise<number>
  readonly #child: ChildProcess
  readonly #watchdog: ChildProcess | undefined
  readonly #clock: Clock
  readonly #log: Logger
  #hasGroupEnded = false

  constructor(
    [file, ...args]: readonly string[],
    env: NodeJS.ProcessEnv,
    { clock, log }: { readonly clock: Clock; readonly log: Logger },
    outputFd?: number,
  ) {
    this.#clock = clock
    this.#log = log
    // In its own group it does not get the terminal's Ctrl-C, so that the runtime can drain first.
    const stdio: StdioOptions = outputFd === undefined ? 'inherit' : ['ignore', outputFd, outputFd]
    const child = (this.#child = spawn(file!, args, { env, stdio, detached: true }))
    this.exited = new Promise((resolve) => {
      child.on('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal!]))
      child.on('error', (error) => {
        log.error(`the command "${file}" cannot be started: ${explainSpawnError(error, file!)}`)
        resolve(notStartedExitCode)
      })
    })
    if (child.pid === undefined) return
    // The runtime may keep running, and the id of an empty group can be given to another program.
    child.on('exit', () => {
      this.#hasGroupEnded = !this.#signal(0)
      if (this.#hasGroupEnded) this.#watchdog?.kill('SIGKILL')
    })
    this.#watchdog = spawn('/bin/sh', ['-c', watchdogScript, String(child.pid)], {
      stdio: ['pipe', 'ignore', 'ignore'],
      env: { PATH: env['PATH'] },
      detached: true,
    }).on('error', () =>
      log.warn('/bin/sh is missing, so the application would outlive a runtime that is killed'),
    )
  }

  get hasStarted(): boolean {
    return this.#child.pid !== undefined
  }

  /** Sends SIGTERM, and SIGKILL after `limitMs`. Resolves with false if it had to kill. */
  async stop(limitMs: number): Promise<boolean> {
    const endMs = this.#clock.monotonic() + limitMs
    // A launcher such as `npm start` may exit before the program that it has started.
    let isRunning = this.#signal('SIGTERM')
    while (isRunning && this.#clock.monotonic() < endMs) {
      await sleep(pollIntervalMs, this.#clock)
      isRunning = this.#signal(0)
    }
    if (isRunning) {
      this.#log.error(
        `the application has not exited ${limitMs} ms after SIGTERM, and is killed; handle that signal, or raise --exit-timeout`,
      )
      this.#signal('SIGKILL')
    }
    await this.exited
    this.#watchdog?.kill('SIGKILL')
    return !isRunning
  }

  /** Returns whether the group still has a process. */
  #signal(signal: NodeJS.Signals | 0): boolean {
    const { pid } = this.#child
    try {
      return pid !== undefined && !this.#hasGroupEnded && process.kill(-pid, signal)
    } catch {
      return false
    }
  }
}

function explainSpawnError(error: NodeJS.ErrnoException, file: string): string {
  if (error.code === 'EACCES')
    return 'it is not executable; put its interpreter before it, as in "python app.py"'
  if (error.code !== 'ENOENT') return messageOf(error)
  return file.includes(' ')
    ? 'no program has this name; remove the quotes around the command and its arguments'
    : 'no program has this name; check the spelling and PATH'
}
