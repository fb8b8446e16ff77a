/** One application of a run file, as the command sees it: a runtime in a child process. */
import { fork, type ChildProcess } from 'node:child_process'
import { extname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { print, printError } from '@settee/boot/internal/cli'
import { sleep, systemClock } from '@settee/kit/internal'
import { statusLines } from '../status-lines.ts'
import { Log, logFolderOf } from './log.ts'
import type { MemberEvent, MemberSetup } from './member-process.ts'
import type { RunFileApp } from './read.ts'

/** The wait for the rest of the output, whose pipe a detached process may keep open. */
const lastOutputMs = 3000

export class Member {
  readonly app: RunFileApp
  readonly #listening = Promise.withResolvers<void>()
  /** Resolves when the runtime serves its API. */
  readonly listening: Promise<void> = this.#listening.promise
  readonly #launched = Promise.withResolvers<void>()
  readonly launched: Promise<void> = this.#launched.promise
  readonly #ready = Promise.withResolvers<boolean>()
  /** Resolves with false if the application has failed before it was ready. */
  readonly ready: Promise<boolean> = this.#ready.promise
  /** Resolves when the runtime has exited. */
  readonly exited: Promise<void>
  hasFailed = false
  readonly #child: ChildProcess
  readonly #appLog: Log
  readonly #onFailedStart: (reason: string) => void
  #isReady = false
  #isStopping = false

  /** @param flags for every runtime, from the command line. */
  constructor(app: RunFileApp, flags: readonly string[], onFailedStart: (reason: string) => void) {
    this.app = app
    this.#onFailedStart = onFailedStart
    print(statusLines.starting(app.appId))
    const runtimeLog = new Log(app, 'daprd', app.runtimeLog)
    this.#appLog = app.command.length > 0 ? new Log(app, 'app', app.appLog) : runtimeLog
    // Components may refer to the application's variables, but its options for Node are its own.
    const variables = Object.entries(app.env).filter(([name]) => !/^(NODE|SETTEE)_/.test(name))
    const script = join(import.meta.dirname, `member-process${extname(import.meta.filename)}`)
    const child = (this.#child = fork(script, [app.appId], {
      cwd: app.folder,
      env: { ...process.env, ...Object.fromEntries(variables), PWD: app.folder },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', 'pipe'],
      // It gets no signal from the terminal. It stops when the channel closes.
      detached: true,
    }))
    const setup: MemberSetup = {
      args: [...app.flags, ...flags, '--', ...app.command],
      env: app.env,
    }
    child.on('message', (event: MemberEvent) => this.#onEvent(event)).send(setup, () => {})
    const exit = new Promise<number | null>((resolve) => {
      child.on('exit', resolve).on('error', (error) => {
        runtimeLog.write([error.message])
        resolve(1)
      })
    })
    const output = Promise.all([
      runtimeLog.copy(child.stdout!),
      runtimeLog.copy(child.stderr!),
      this.#appLog.copy(child.stdio[4] as Readable, `== APP - ${app.appId} == `),
    ])
    this.exited = exit.then(async (code) => {
      await Promise.race([output, sleep(lastOutputMs, systemClock)])
      return this.#onExit(code, runtimeLog)
    })
  }

  launch(): void {
    if (!this.#isStopping) this.#child.send('launch', () => {})
    this.#launched.resolve()
  }

  stop(): Promise<void> {
    if (!this.#isStopping) this.#child.kill('SIGTERM')
    this.#isStopping = true
    return this.exited
  }

  #onEvent(event: MemberEvent): void {
    if (event.kind === 'listening') {
      print(statusLines.started(this.app.appId, event.httpPort, event.grpcPort))
      print(statusLines.logFolder(logFolderOf(this.app)))
      this.#listening.resolve()
    } else if (event.kind === 'applicationReady') {
      this.#isReady = true
      this.#ready.resolve(true)
    } else if (event.kind === 'applicationExited') this.#onApplicationExit(event.code)
  }

  #onApplicationExit(code: number): void {
    this.#ready.resolve(code === 0)
    this.#isReady ||= code === 0
    if (code === 0) return this.#appLog.write([statusLines.applicationExited])
    this.hasFailed = true
    const problem = `the application "${this.app.appId}" has exited with ${code}`
    printError([problem, ...this.#appLog.hiddenLines].join('\n'))
  }

  #onExit(code: number | null, runtimeLog: Log): void {
    this.#ready.resolve(false)
    if (this.#isStopping || code === 0) {
      this.#listening.resolve()
      return
    }
    this.hasFailed = true
    const problem = `the runtime of "${this.app.appId}" has ${code === null ? 'been killed' : `exited with ${code}`}`
    const text = [problem, ...runtimeLog.hiddenLines].join('\n')
    if (this.#isReady) printError(text)
    else this.#onFailedStart(text)
  }
}
