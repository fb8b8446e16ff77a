/** The server of the scale benchmark, and what each case does with it. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProcess, type NodeProcess } from '@settee/bench'
import { freePort } from '@settee/databases/free-port'

export interface Subject {
  readonly usualCount: number
  /** The paths of the admin API that together count as one listing. */
  readonly listings: readonly string[]
  connect(stack: AsyncDisposableStack, server: ControlPlane, count: number): Promise<Load>
}

export interface Load {
  /** Adds the item with this number. */
  readonly add: (index: number) => Promise<unknown>
  /** Removes the oldest item and adds a new one, so that the size stays the same. */
  readonly operate: () => Promise<unknown>
  /** Resolves when the restarted server has all items again. */
  checkRestored(): Promise<unknown>
}

type Ports = Readonly<Record<'http' | 'tx' | 'registry', number>>

export class ControlPlane {
  readonly ports: Ports
  readonly url: string
  process!: NodeProcess
  readonly #flags: readonly string[]

  static async start(stack: AsyncDisposableStack): Promise<ControlPlane> {
    const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-scale-')))
    const ports = { http: await freePort(), tx: await freePort(), registry: await freePort() }
    const server = new ControlPlane(path, ports)
    await server.#launch()
    stack.defer(() => server.process.stop())
    return server
  }

  private constructor(dataPath: string, ports: Ports) {
    this.ports = ports
    this.url = `http://127.0.0.1:${ports.http}`
    this.#flags = [
      ...Object.entries({ ...ports, observe: 0 }).map(([name, port]) => `--${name}.port=${port}`),
      `--data=${dataPath}`,
      '--log.level=error',
    ]
  }

  async get<Answer>(path: string, init?: RequestInit): Promise<Answer> {
    const response = await fetch(`${this.url}/api/v1/${path}`, init)
    const text = await response.text()
    assert.ok(response.ok, `${path}: ${text}`)
    return JSON.parse(text) as Answer
  }

  /** Kills the server with SIGKILL, and starts a new one on the same files and ports. */
  async restart(): Promise<void> {
    process.kill(this.process.ready as number, 'SIGKILL')
    await this.process.stop()
    await this.#launch()
  }

  async #launch(): Promise<void> {
    const module = new URL('server-process.ts', import.meta.url)
    this.process = await startProcess(module, this.#flags, ['--expose-gc'])
  }
}
