/** Orders the start and the stop of a runtime and its application. */
import { sleep, systemClock } from '@settee/kit/internal'
import { formatAddress } from '@settee/wire/internal'
import { acceptsConnections } from '@settee/wire/internal/tcp-probe'
import type { AppAddress } from '../config/model.ts'
import { badOption } from '../errors.ts'
import type { Runtime } from '../runtime.ts'
import { ChildApplication } from './child.ts'
import { createAppEnvironment } from './environment.ts'

/** How the command is started, where that differs from a single run. */
export interface Launch {
  /** Takes the command's output in place of the runtime's own stdout and stderr. */
  readonly outputFd?: number
  readonly env?: Readonly<Record<string, string>>
  /** If it is given, the runtime keeps running after the command has exited. */
  readonly onExit?: (code: number) => void
  /** Whether another application on this machine has been given the same port. */
  readonly isPortShared?: () => Promise<boolean>
}

export interface SupervisorOptions extends Launch {
  /** Empty if something else, such as Kubernetes, starts the application. */
  readonly command: readonly string[]
  readonly readyPath: string
  readonly exitTimeoutMs: number
}

const pollIntervalMs = 50
/** After the first reminder, because nothing may ever listen on the port. */
const slowPollIntervalMs = 250
const reminderIntervalMs = 10_000
const probeTimeoutMs = 1000
/** What a program that has no handler for SIGTERM ends with. */
const terminatedExitCode = 143

export class Supervisor {
  readonly #end = Promise.withResolvers<void>()
  /** Resolves when the application has exited or has called the shutdown API. */
  readonly ended: Promise<void> = this.#end.promise
  /** The exit code for the runtime, which is the application's unless the stop was orderly. */
  exitCode = 0
  readonly #runtime: Runtime
  readonly #options: SupervisorOptions
  #child: ChildApplication | undefined
  #hasEnded = false
  #isTerminating = false

  constructor(runtime: Runtime, options: SupervisorOptions) {
    this.#runtime = runtime
    this.#options = options
    void runtime.stopRequested.then(() => this.#finish())
  }

  get hasCommand(): boolean {
    return this.#options.command.length > 0
  }

  /** Starts the application, waits for its port, and starts the deliveries. */
  async launch(): Promise<void> {
    const { ctx, config } = this.#runtime
    const { command, env, outputFd } = this.#options
    if (config.app !== undefined) await this.#checkAppPort(config.app)
    if (command.length > 0) {
      if (this.#runtime.phase === 'stopping' || this.#hasEnded) return
      const variables = { ...createAppEnvironment(this.#runtime, ctx.env), ...env }
      this.#child = new ChildApplication(command, variables, ctx, outputFd)
      const exit = this.#child.exited.then((code) => this.#onExit(code))
      if (!this.#child.hasStarted) return exit
    }
    if (config.app !== undefined) await this.#waitUntilReady(config.app)
    if (!this.#hasEnded) await Promise.race([this.#runtime.open(), this.ended])
  }

  /** Drains the deliveries, and then waits until the application has stopped. */
  async close(): Promise<void> {
    const { ctx, config } = this.#runtime
    const { exitTimeoutMs } = this.#options
    await this.#runtime.close()
    this.#isTerminating = true
    if (this.#child !== undefined) {
      await this.#child.stop(exitTimeoutMs)
      return
    }
    if (config.app === undefined || this.#hasEnded || this.hasCommand) return
    if (!(await isListening(config.app))) return
    ctx.log.info(`the runtime serves its application for up to ${exitTimeoutMs} ms, until it stops`)
    const endMs = ctx.clock.monotonic() + exitTimeoutMs
    while (!this.#hasEnded && ctx.clock.monotonic() < endMs && (await isListening(config.app)))
      await sleep(pollIntervalMs, ctx.clock)
  }

  /** The runtime would otherwise deliver to whatever listens there. */
  async #checkAppPort(app: AppAddress): Promise<void> {
    const { config, httpPort, grpcPort } = this.#runtime
    const isOwn = app.host === config.host && [httpPort, grpcPort].includes(app.port)
    if (!isOwn && !(this.hasCommand && (await isListening(app)))) return
    if (!isOwn && (await this.#options.isPortShared?.())) {
      return this.#runtime.ctx.log.warn(
        `another application listens on --app-port ${app.port}, and gets the deliveries of this one`,
      )
    }
    // The stop must not wait for that port to close.
    this.#finish()
    throw badOption(
      isOwn
        ? `--app-port ${app.port} is a port of the runtime's own API; give the port on which the application listens`
        : `--app-port ${app.port} is in use by another program; stop it first`,
    )
  }

  #onExit(code: number): void {
    const result = this.#isTerminating && code === terminatedExitCode ? 0 : code
    const { onExit } = this.#options
    if (onExit !== undefined && this.#child!.hasStarted) return onExit(result)
    this.exitCode = result
    if (!this.#isTerminating)
      this.#runtime.ctx.log[code === 0 ? 'info' : 'error'](
        `the application has exited with ${code}`,
      )
    this.#finish()
  }

  #finish(): void {
    this.#hasEnded = true
    this.#end.resolve()
  }

  async #waitUntilReady(address: AppAddress): Promise<void> {
    const { clock, log } = this.#runtime.ctx
    const { readyPath } = this.#options
    let reminderAtMs = clock.monotonic() + reminderIntervalMs
    let pauseMs = pollIntervalMs
    while (
      this.#runtime.phase === 'starting' &&
      !this.#hasEnded &&
      !(await this.#isReady(address))
    ) {
      if (clock.monotonic() > reminderAtMs) {
        reminderAtMs = clock.monotonic() + reminderIntervalMs
        pauseMs = slowPollIntervalMs
        log.warn(
          `the application is not ready at ${formatAddress(address.host, address.port)}${readyPath} yet, so it gets no invocations, messages or jobs; check --app-port`,
        )
      }
      await sleep(pauseMs, clock)
    }
  }

  async #isReady(address: AppAddress): Promise<boolean> {
    const { readyPath: path } = this.#options
    if (path === '') return isListening(address)
    const request = this.#runtime.app!.request({ method: 'GET', path, timeoutMs: probeTimeoutMs })
    return request.then(
      ({ status }) => status >= 200 && status < 300,
      () => false,
    )
  }
}

function isListening({ host, port }: AppAddress): Promise<boolean> {
  return acceptsConnections({ host, port }, probeTimeoutMs, systemClock)
}
