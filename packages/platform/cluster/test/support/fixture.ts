/** Journals on a real database, without peers: the lead changes only when a test wants it to. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { createReplica } from '@settee/journal/internal'
import { isSetteeError, processLogger, sleep, systemClock, type Logger } from '@settee/kit'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { Engine, Position } from '../../src/core/engine.ts'
import { nextBatch } from '../../src/core/reading.ts'
import type { Row } from '../../src/server/database/dialect.ts'
import { openEngine, type SqlEngine } from '../../src/server/engine/sql-engine.ts'
import {
  SharedJournal,
  type SharedJournalOptions,
} from '../../src/server/journal/shared-journal.ts'
import { createFileWatermark } from '../../src/server/journal/commit-watermark.ts'
import { buildInWorker } from '../../src/server/journal/thread-engine.ts'
import { beginBatch, encodeRecord } from '../../src/protocol/batch.ts'
import { createList } from './list.ts'

const ignore = { value() {} }
export const quiet = Object.create(processLogger, { info: ignore, warn: ignore }) as Logger
export const origin: Position = { number: 0, sum: 0 }
export const away = { code: 'SETTEE_CLUSTER_ENGINE_AWAY', retryable: true }

/** Retries a call that fails with a retryable error, as it may on a slow machine. */
export async function insist<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work()
    } catch (error) {
      if (!isSetteeError(error) || !error.retryable || attempt === 2000) throw error
      await sleep(20)
    }
  }
}

export function batchOf(behind: Position, word: string, stream = 'a') {
  const writer = beginBatch()
  encodeRecord(writer, stream, Buffer.from(word))
  return nextBatch(behind, writer.bytes())
}

interface NodeOptions extends Partial<SharedJournalOptions> {
  readonly url?: string
  readonly folder?: string
  /** Opens further streams before the node joins. */
  readonly openStreams?: (journal: SharedJournal) => Promise<void>
}

/** One journal, and everything that a test opens for it. */
export class JournalFixture<Opened extends Engine = SqlEngine> extends AsyncDisposableStack {
  readonly name = randomUUID()
  /** The SQL condition that selects this journal's rows. */
  readonly own = `cluster = '${this.name}'`
  readonly url: string
  readonly #databaseUrl: string
  readonly #dir = createTemporaryFolder(this)

  constructor(databaseUrl: string) {
    super()
    this.#databaseUrl = databaseUrl
    this.url = `${databaseUrl}?cluster=${this.name}`
  }

  /** Opens a connection like that of an operator. */
  async sql(url = this.#databaseUrl): Promise<(text: string) => Promise<Row[]>> {
    if (url.startsWith('mysql')) {
      const connection = this.adopt(await mysql.createConnection(url), (one) => one.end())
      return async (text) => (await connection.query(text))[0] as Row[]
    }
    const client = this.adopt(new pg.Client(url), (one) => one.end())
    await client.on('error', () => {}).connect()
    return async (text) => (await client.query<Row>(text)).rows
  }

  async relay() {
    const { port } = new URL(this.url)
    const relay = await startRelay(this, Number(port))
    return { ...relay, url: this.url.replace(`:${port}/`, `:${relay.port}/`) }
  }

  /** A subclass for another engine replaces this. */
  open(url: string): Promise<Opened> {
    return openEngine(url) as Promise<Engine> as Promise<Opened>
  }

  async engine(url = this.url) {
    const engine = this.adopt(await this.open(url), (one) => one.close())
    await engine.prepare(randomUUID())
    return engine
  }

  /** A leader whose steps the test performs one by one. */
  async writer(url = this.url) {
    const [engine, leader] = [await this.engine(url), randomUUID()]
    assert.ok(await insist(async () => engine.claim(await engine.readLease(0), leader, '')))
    return { engine, fence: await engine.readLease(0) }
  }

  /** Beats often, and takes over soon. */
  leader(options: NodeOptions = {}) {
    return this.node({ leaseMs: 500, ...options })
  }

  /**
   * Opens a node with the streams `a` and `b`. The node becomes the leader only if there is none.
   */
  async node({ url = this.url, folder = randomUUID(), openStreams, ...options }: NodeOptions = {}) {
    const ended = Promise.withResolvers<Error>()
    const counts = { looks: 0, threads: 0 }
    const journal = new SharedJournal({
      id: randomUUID(),
      secret: randomUUID(),
      leaseMs: 3_600_000,
      checkpointBytes: 2 ** 30,
      acceptedLoss: 0,
      clock: systemClock,
      log: quiet,
      watermark: createFileWatermark(join(this.#dir, folder), () => {}),
      defer: setImmediate,
      openEngine: () => this.open(url),
      buildInWorker: async (...given) => {
        const snapshots = await buildInWorker(...given)
        counts.threads++
        return snapshots
      },
      isBehind: () => false,
      onLeaseView: () => counts.looks++,
      onLead() {},
      onEnded: ended.resolve,
      ...options,
    })
    await journal.start()
    this.defer(() => journal.stop())
    const [a, b] = [await openList(journal, 'a'), await openList(journal, 'b')]
    await openStreams?.(journal)
    await journal.join('')
    const lookAgain = (from = counts.looks) => until(() => counts.looks > from + 2)
    return { journal, a, b, counts, lookAgain, ended: ended.promise }
  }
}

async function openList(journal: SharedJournal, stream: string) {
  const machine = createList()
  const replica = createReplica({ journal: journal.journal(stream), machine })
  await replica.start()
  const propose = (word: string) => replica.proposeAsync(word)
  return Object.assign(machine, {
    replica,
    propose,
    add: (word: string) => insist(() => propose(word)),
  })
}
