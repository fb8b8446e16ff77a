/** A scheduler and one real executor, each in a process that can be killed. */
import { appendFileSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { freePort } from '@settee/databases/free-port'
import { startProgram, type JavaProgram, type JsonObject } from '@settee/interop/java'
import { until } from '@settee/test-support/until'
import { token, type Seen } from '../../../packages/work/scheduler/test/support/xxl/peers.ts'

export interface Peer {
  readonly name: string
  readonly version: string
  readonly contextPath: string
  start(words: readonly string[], logFile: string): Promise<JavaProgram>
}

/** The folder for installed packages and logs. */
export const target = join(import.meta.dirname, '../../target/scheduler')

export class Fixture {
  admin: JavaProgram | undefined
  executor: JavaProgram | undefined
  readonly #peer: Peer
  readonly #dir: string
  #adminPort = 0
  #executorPort = 0

  constructor(peer: Peer) {
    this.#peer = peer
    this.#dir = join(target, `fixture-${peer.version}`)
    rmSync(this.#dir, { recursive: true, force: true })
    mkdirSync(join(this.#dir, 'stranger'), { recursive: true })
    this.touch('starts')
  }

  async startAdmin(): Promise<void> {
    const flags = [
      '--xxl.enabled',
      `--xxl.port=${(this.#adminPort ||= await freePort())}`,
      `--xxl.token=${token}`,
    ]
    const words = [
      join(import.meta.dirname, 'admin-process.ts'),
      `--data=${join(this.#dir, 'data')}`,
      ...flags,
    ]
    this.admin = await startProgram(process.execPath, words, join(this.#dir, 'admin.log'))
  }

  async startExecutor(): Promise<void> {
    this.executor = await this.#start(token, (this.#executorPort ||= await freePort()), this.#dir)
  }

  async startWithWrongToken(): Promise<JavaProgram> {
    return this.#start('guess', await freePort(), join(this.#dir, 'stranger'))
  }

  async ask<Value>(op: string, job = '', definition: JsonObject = {}): Promise<Value> {
    return (await this.admin!.request(op, { job, definition }))['value'] as Value
  }

  /** Waits until the phase of its firing is `wanted`, or its log matches that. */
  async see(job: string, wanted: string | RegExp): Promise<Seen> {
    let seen!: Seen
    await until(
      async () => {
        await pause(100)
        seen = await this.ask('see', job)
        return typeof wanted === 'string' ? seen.phase === wanted : wanted.test(seen.log)
      },
      { intervalMs: 20 },
    ).catch((cause: unknown) => {
      throw new Error(`${job} is not ${wanted}: ${JSON.stringify(seen)}`, { cause })
    })
    return seen
  }

  /**
   * Returns the shard of each start of the handler with these params, as recorded by the executor.
   */
  startsOf(params: string): string[] {
    const lines = this.read('starts').split('\n')
    return lines
      .flatMap((line) => (line.startsWith(`${params} `) ? line.slice(params.length + 1) : []))
      .toSorted()
  }

  read(pattern: string): string {
    return globSync(pattern, { cwd: this.#dir })
      .map((file) => readFileSync(join(this.#dir, file), 'utf8'))
      .join('')
  }

  touch(file: string): void {
    appendFileSync(join(this.#dir, file), '')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.executor?.stop()
    await this.admin?.stop()
  }

  #start(given: string, port: number, dir: string): Promise<JavaProgram> {
    const url = `http://127.0.0.1:${this.#adminPort}${this.#peer.contextPath}`
    return this.#peer.start([url, given, 'billing', String(port), dir], join(dir, 'executor.log'))
  }
}
