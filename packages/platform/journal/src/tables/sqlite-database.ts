/** The tables of a single server. Each purpose has a worker thread, which starts at its first use. */
import { existsSync } from 'node:fs'
import { extname, resolve as resolvePath } from 'node:path'
import { Worker } from 'node:worker_threads'
import { systemClock } from '@settee/kit/internal'
import { DiskCallCounter, stalledDirs } from '../disk-calls.ts'
import { explainProblem, timeLimitsMs, type Purpose, type Query } from './database.ts'
import type { TableAnswer, TableDatabase, TableValue } from './database.ts'
import { sqliteFilesOf, type SqliteFiles } from './sqlite-files.ts'
import type { SqliteReply, SqliteRequest } from './sqlite-worker.ts'

/** The extension is `.ts` in the repository, and `.js` in a published package. */
const workerUrl = new URL(`./sqlite-worker${extname(import.meta.url)}`, import.meta.url)
/** A thread for writes or searches ends after this idle time, to free its memory. */
const idleMs = 60_000

/** @param dataDir null keeps the tables in memory, where one thread serves all purposes. */
export function openSqlite(dataDir: string | null, limitsMs = timeLimitsMs): TableDatabase {
  const files = dataDir === null ? null : sqliteFilesOf(dataDir)
  const shown = files?.database ?? 'memory'
  const threads = new Map<Purpose, SqliteThread>()
  let isClosed = false
  return {
    dialect: 'sqlite',
    cluster: '',
    shown,
    get isFailing() {
      return dataDir !== null && stalledDirs.has(resolvePath(dataDir))
    },
    isUnused: () =>
      threads.size === 0 && !(files && (existsSync(files.mark) || existsSync(files.database))),
    async use(purpose, work) {
      const key = files === null ? 'read' : purpose
      const thread = threads.get(key) ?? new SqliteThread(files, shown, key)
      threads.set(key, thread)
      try {
        return await thread.use(work, limitsMs[purpose])
      } finally {
        if (isClosed) await thread.close()
      }
    },
    checkLeader: async () => {},
    async close() {
      isClosed = true
      // One after another, so that the last connection moves the write-ahead log into the file.
      for (const thread of threads.values()) await thread.close()
    },
  }
}

class SqliteThread {
  readonly #files: SqliteFiles | null
  readonly #shown: string
  readonly #endsWhenIdle: boolean
  /** Only writes are counted as calls to the disk, because a search may be slow on any disk. */
  readonly #isCounted: boolean
  #worker: Worker | undefined
  /** The statements of the current worker. */
  #calls: DiskCallCounter | undefined
  #onReply: ((reply: SqliteReply) => void) | undefined
  /** Resolves when all earlier users have finished. */
  #turn: Promise<unknown> = Promise.resolve()
  #idleTimer: NodeJS.Timeout | undefined

  constructor(files: SqliteFiles | null, shown: string, purpose: Purpose) {
    this.#files = files
    this.#shown = shown
    this.#endsWhenIdle = purpose !== 'read'
    this.#isCounted = purpose === 'write' || purpose === 'archive'
  }

  use<Result>(work: (query: Query) => Promise<Result>, limitMs: number): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    let hasGivenUp = false
    const timer = systemClock.after(limitMs, () => {
      hasGivenUp = true
      reject(explainProblem(this.#shown, 'away', `no connection was free for ${limitMs} ms`))
    })
    this.#turn = this.#turn.then(async () => {
      timer.cancel()
      if (!hasGivenUp) await this.#lend(work, limitMs).then(resolve, reject)
    })
    return promise
  }

  close(): Promise<unknown> {
    return (this.#turn = this.#turn.then(() => {
      clearTimeout(this.#idleTimer)
      const worker = this.#worker
      this.#worker = undefined
      if (worker === undefined) return undefined
      worker.ref()
      worker.postMessage('close' satisfies SqliteRequest)
      return new Promise((resolve) => worker.once('exit', resolve))
    }))
  }

  async #lend<Result>(work: (query: Query) => Promise<Result>, limitMs: number): Promise<Result> {
    clearTimeout(this.#idleTimer)
    const worker = (this.#worker ??= this.#startWorker())
    let previous: Promise<unknown> = Promise.resolve()
    const query: Query = (text, values = []) => {
      const answer = previous.then(() => this.#run(worker, text, values, limitMs))
      previous = answer.catch(() => {})
      return answer
    }
    try {
      return await work(query)
    } catch (error) {
      await query('ROLLBACK').catch(() => {})
      throw error
    } finally {
      if (this.#endsWhenIdle) this.#idleTimer = setTimeout(() => void this.close(), idleMs).unref()
    }
  }

  #startWorker(): Worker {
    const worker = new Worker(workerUrl, {
      name: 'settee-tables',
      workerData: this.#files,
      resourceLimits: { maxYoungGenerationSizeMb: 4 },
    })
    const calls = (this.#calls = this.#isCounted ? new DiskCallCounter(this.#shown) : undefined)
    // An abandoned thread ends only when the disk has responded, so its statement counts until then.
    worker.on('exit', () => calls?.close())
    worker.on('message', (reply: SqliteReply) => {
      if (calls !== undefined) calls.endedCount = calls.startedCount
      if (worker === this.#worker) this.#onReply?.(reply)
    })
    worker.on('error', (error: Error) => this.#abandon(worker, error.message))
    worker.on('exit', () => this.#abandon(worker, 'their thread has ended'))
    // The timer of a running statement keeps the process alive.
    worker.unref()
    return worker
  }

  /** SQLite rolls back when the thread has ended, which may be after its current statement. */
  #abandon(worker: Worker, message: string): void {
    if (worker !== this.#worker) return
    this.#worker = undefined
    void worker.terminate()
    this.#onReply?.({ problem: 'away', message })
  }

  async #run(
    worker: Worker,
    text: string,
    values: readonly TableValue[],
    limitMs: number,
  ): Promise<TableAnswer> {
    if (worker !== this.#worker) throw explainProblem(this.#shown, 'away', 'their thread has ended')
    // A view would be sent with the whole buffer behind it.
    const copies = values.map((one) => (one instanceof Uint8Array ? new Uint8Array(one) : one))
    const buffers = copies.flatMap((one) => (one instanceof Uint8Array ? [one.buffer] : []))
    worker.postMessage({ text, values: copies } satisfies SqliteRequest, buffers)
    if (this.#calls !== undefined) this.#calls.startedCount++
    // A database in memory would end with its thread, and cannot hang on a disk.
    const onTimeout = () => this.#files && this.#abandon(worker, `no answer within ${limitMs} ms`)
    const timer = systemClock.after(limitMs, onTimeout)
    const reply = await new Promise<SqliteReply>((resolve) => (this.#onReply = resolve))
    this.#onReply = undefined
    timer.cancel()
    if ('problem' in reply) throw explainProblem(this.#shown, reply.problem, reply.message)
    return reply
  }
}
