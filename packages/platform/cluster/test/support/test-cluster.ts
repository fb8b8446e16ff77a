/** Runs the nodes of a cluster inside the process of a test. */
import { randomUUID } from 'node:crypto'
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { App, RunningApp } from '@settee/boot/internal'
import { sleep } from '@settee/kit/internal'

const maxWaitMs = 60_000

/**
 * A new journal in a database, and nodes on it with any free ports.
 *
 * ```ts
 * await using nodes = new TestCluster(postgresUrl, createApp({ name: 'a' }).use(cluster).use(mine))
 * const [first, second] = [await nodes.start(0), await nodes.start(1)]
 * await first.stop()
 * assert.equal(await nodes.leader(), second)
 * ```
 */
export class TestCluster {
  /** The value of the column `cluster` in the journal's tables. */
  readonly name: string = randomUUID()
  /** The value for `--journal`. */
  readonly url: string
  /** The errors that would have ended a real process. */
  readonly failures: Error[] = []
  readonly #app: App
  readonly #dir = mkdtempSync(join(tmpdir(), 'settee-nodes-'))
  readonly #nodes = new Map<number, RunningApp>()

  constructor(databaseUrl: string, app: App) {
    this.url = `${databaseUrl}${databaseUrl.includes('?') ? '&' : '?'}cluster=${this.name}`
    this.#app = app
  }

  /**
   * Starts or restarts a node. The same `index` gets the same data folder. The lease is 10 s, so
   * that a busy machine causes no takeover.
   * @param settings override the defaults, by full key.
   * @param app replaces the cluster's application for this start, such as one of another release.
   */
  async start(
    index: number,
    settings: Readonly<Record<string, string>> = {},
    app: App = this.#app,
  ): Promise<RunningApp> {
    const ports = Object.keys(app.settings).filter((key) => key.endsWith('.port'))
    const argv = Object.entries({
      ...Object.fromEntries(ports.map((key) => [key, '0'])),
      journal: this.url,
      data: join(this.#dir, String(index)),
      'cluster.lease': '10s',
      'cluster.accept-risks': 'unflushed,asynchronous',
      ...settings,
    }).map(([key, value]) => `--${key}=${value}`)
    await this.#nodes.get(index)?.stop()
    const node = await app.start({ argv, onFailed: (error) => this.failures.push(error) })
    this.#nodes.set(index, node)
    return node
  }

  /** Waits until a node leads and has started all its modules. Rejects after a minute. */
  async leader(): Promise<RunningApp> {
    for (const untilMs = performance.now() + maxWaitMs; performance.now() < untilMs;) {
      for (const node of this.#nodes.values()) {
        const { journal, modules } = node.context
        if (journal.isCurrent() && modules.every(({ leaderProxy }) => !leaderProxy)) return node
      }
      await sleep(10)
    }
    throw new AggregateError(this.failures, `no node leads after ${maxWaitMs} ms`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.stop()))
    await rm(this.#dir, { recursive: true, force: true })
  }
}
