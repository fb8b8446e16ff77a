/**
 * Runs the points service of `--python` with `settee runtime run`; its sources are in `../python`.
 *
 *     order ─► runtime ─► points.py ─► points.sqlite
 */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePort } from '@settee/databases/free-port'
import { messageOf, sleep } from '@settee/kit'
import { setteeScript, type ControlPlane } from './control-plane.ts'
import { ProcessFailure, startProcess, type Reporter, type RunningProcess } from './processes.ts'
import type { ServiceProcess } from './processes.ts'

export interface PythonPointsOptions {
  readonly controlPlane: ControlPlane
  readonly folder: string
  /** If true, the service drops no responses. */
  readonly isCalm: boolean
  readonly onProgress: Reporter
}

/** The Python process and its runtime. */
export const pointsVictims = ['points', 'points-runtime'] as const
export type PointsVictim = (typeof pointsVictims)[number]

type Description = Pick<ServiceProcess, 'name' | 'pid' | 'listeners'>

const project = fileURLToPath(new URL('../python', import.meta.url))
const readyLimitMs = 90_000
const pollMs = 50
/** The runtime exits with its application's code, which is this one after SIGKILL. */
const killedExitCode = 137
/** The service drops its response to every nth confirm or cancel. */
const dropPeriod = 50

/** @throws ProcessFailure unless `python3` runs and has SQLite. */
export async function checkPython(): Promise<void> {
  try {
    await promisify(execFile)('python3', ['-c', 'import sqlite3'])
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    throw new ProcessFailure(
      isMissing
        ? '--python needs "python3" on the PATH; install Python 3, or leave out --python'
        : `--python needs a "python3" that has the module sqlite3: ${messageOf(error).trim()}`,
    )
  }
}

export class PythonPoints {
  readonly databasePath: string
  readonly #options: PythonPointsOptions
  #runtime: RunningProcess | undefined
  #python: Description | undefined
  #restart = Promise.resolve()

  constructor(options: PythonPointsOptions) {
    this.#options = options
    this.databasePath = join(options.folder, 'points.sqlite')
  }

  get processes(): readonly Description[] {
    return [this.#python!, this.#runtime!]
  }

  /** Starts the runtime, which starts Python, and waits until the service takes calls. */
  async start(): Promise<void> {
    const { controlPlane, folder, isCalm, onProgress } = this.#options
    // New ports, because the Python process of a killed runtime may not have ended yet.
    const [appPort, apiPort] = [await freePort(), await freePort()]
    this.#runtime = await startProcess({
      name: 'points runtime',
      onProblem: onProgress,
      script: setteeScript,
      args: [
        'runtime',
        'run',
        '--app-id=points',
        `--app-port=${appPort}`,
        `--http-port=${apiPort}`,
        `--resources-path=${join(project, 'resources.yaml')}`,
        '--',
        'python3',
        join(project, 'points.py'),
        this.databasePath,
      ],
      env: {
        ...controlPlane.env,
        SETTEE_CONFIG_COPY_DIR: join(folder, 'copies', 'points'),
        DROP_PERIOD: String(isCalm ? 0 : dropPeriod),
      },
    })
    await waitUntilHealthy(this.#runtime, apiPort)
    const address = `127.0.0.1:${appPort}`
    this.#python = {
      name: 'points service (Python)',
      pid: (await (await fetch(`http://${address}/pid`)).json()) as number,
      listeners: [{ name: 'http', address, protocol: 'HTTP', connectionCount: 0 }],
    }
  }

  /** Sends SIGKILL to one of the two processes. The other then ends too, and both are restarted. */
  killAndRestart(victim: PointsVictim): Promise<void> {
    return (this.#restart = this.#kill(victim).then(() => this.start()))
  }

  /** Resolves when no restart is in progress. */
  whenRunning(): Promise<void> {
    return this.#restart
  }

  async stop(): Promise<void> {
    await this.#runtime?.stop()
  }

  async #kill(victim: PointsVictim): Promise<void> {
    const runtime = this.#runtime!
    if (victim === 'points-runtime') return runtime.kill()
    runtime.expectExit(killedExitCode)
    process.kill(this.#python!.pid, 'SIGKILL')
    await runtime.exited
  }
}

async function waitUntilHealthy(runtime: RunningProcess, apiPort: number): Promise<void> {
  const endMs = performance.now() + readyLimitMs
  while (runtime.lastLine === undefined && performance.now() < endMs) {
    const response = await fetch(`http://127.0.0.1:${apiPort}/v1.0/healthz`).catch(() => undefined)
    await response?.body?.cancel()
    if (response?.ok === true) return
    await sleep(pollMs)
  }
  const reason = runtime.lastLine ?? `it was not ready after ${readyLimitMs} ms`
  throw new ProcessFailure(`the points service (Python) did not start: ${reason}`)
}
