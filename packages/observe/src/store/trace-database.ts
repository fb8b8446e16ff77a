/**
 * Where traces are kept: SQLite, a row for a block of about a thousand spans. So an insert costs a
 * thousandth of a row per span, and what is similar lies together and compresses well.
 *
 *     block   terms (see terms.ts) and body: a line of JSON for each piece of a trace, compressed
 *     trace   in which blocks a trace has pieces; spans that come late are in another block
 *     flow    figures of an interval, of all calls
 *
 * The oldest blocks go first when there is no room. Pages that they leave are used again.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { refuseNewerVersion } from '@settee/kit'
import type { TraceLog, TraceSpan } from '../api.ts'
import { addCounts, type FlowCounts } from './flows.ts'
import type { Figures } from './figures.ts'
import { copyText } from './otlp-span.ts'
import { addTerms, hashText, hasTerms } from './terms.ts'

/** What came of a trace within some seconds. */
export interface Piece {
  readonly traceId: string
  readonly spans: readonly TraceSpan[]
  readonly logs: readonly TraceLog[]
  /** Spans beyond the limit. */
  readonly omittedCount: number
}

/** Width of an interval of figures, in ms; day-long views read the wide ones. */
export const flowSteps = { fine: 10_000, coarse: 300_000 } as const

/** A piece begins with it, so that nothing else of it has to be read. */
const idStart = '{"traceId":"'

/** Fine figures are kept for this long, in ms. */
const fineAgeMs = 2 * 3_600_000

/** By so much a block may be older than its writing, in ms; beyond, a sender's clock is wrong. */
const maxDelayMs = 60_000
/** Of one trace no more blocks and characters are read; somebody may use one id for ever. */
const maxTraceBlocks = 200
const maxTraceLength = 2 ** 25

const schemaVersion = 1
const schema = `
  CREATE TABLE block (
    id INTEGER PRIMARY KEY, first_at REAL, last_at REAL, span_count INTEGER, terms BLOB, body BLOB
  );
  CREATE INDEX block_time ON block (last_at, first_at, span_count);
  CREATE TABLE trace (hash INTEGER, block INTEGER, PRIMARY KEY (hash, block)) WITHOUT ROWID;
  CREATE TABLE flow (step INTEGER, at INTEGER, body BLOB, PRIMARY KEY (step, at)) WITHOUT ROWID;
  PRAGMA user_version = ${schemaVersion};
`

export class TraceDatabase {
  readonly #db: DatabaseSync
  readonly #statements: ReturnType<typeof prepareAll>
  #spanCount: number
  /** The block that was read last: traces of one answer are often neighbours. */
  #lastRead: { readonly id: number; readonly lines: readonly string[] } | undefined

  /** @param dir undefined keeps all in memory. Throws when the file cannot be used. */
  constructor(dir: string | undefined) {
    if (dir !== undefined) mkdirSync(dir, { recursive: true })
    this.#db = new DatabaseSync(dir === undefined ? ':memory:' : join(dir, 'traces.db'))
    const version = Number(this.#db.prepare('PRAGMA user_version').get()!['user_version'])
    if (version > schemaVersion) this.#db.close()
    refuseNewerVersion('traces.db', version, schemaVersion)
    // Without a flush for each transaction: a power cut costs the last seconds, never the file.
    this.#db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;')
    if (version === 0) this.#db.exec(schema)
    this.#statements = prepareAll(this.#db)
    this.#spanCount = Number(this.#statements.sums.get()!['span_count'])
  }

  get spanCount(): number {
    return this.#spanCount
  }

  /** Without pages that are free. */
  get sizeBytes(): number {
    const { size } = this.#statements.size.get()!
    return Number(size)
  }

  /** Begin of the oldest trace in ms since the Unix epoch; 0 when there is none. */
  get oldestAt(): number {
    return Number(this.#statements.oldest.get()?.['first_at'] ?? 0)
  }

  /**
   * Writes a block. Its pieces can be found when this returns.
   * @param now in ms since the Unix epoch; its age counts from about then, whatever its spans say.
   */
  write(pieces: readonly Piece[], now: number): void {
    const terms = new Set<number>()
    let [firstAt, lastAt, spanCount] = [Infinity, 0, 0]
    for (const { spans, logs } of pieces) {
      let [startedAt, endedAt] = [Infinity, 0]
      for (const span of spans) {
        startedAt = Math.min(startedAt, span.startedAt)
        endedAt = Math.max(endedAt, span.startedAt + span.durationMs)
      }
      for (const { at } of logs) startedAt = Math.min(startedAt, at)
      addTerms(terms, spans, endedAt - startedAt)
      firstAt = Math.min(firstAt, startedAt)
      lastAt = Math.max(lastAt, startedAt)
      spanCount += spans.length
    }
    lastAt = Math.min(now, Math.max(lastAt, now - maxDelayMs))
    const packed = new Uint8Array(Uint32Array.from(terms).sort().buffer)
    const body = compress(pieces.map((piece) => JSON.stringify(piece)).join('\n'))
    this.#transact(() => {
      const { block, trace } = this.#statements
      const { lastInsertRowid } = block.run(firstAt, lastAt, spanCount, packed, body)
      for (const { traceId } of pieces) trace.run(hashText(traceId), lastInsertRowid)
    })
    this.#spanCount += spanCount
  }

  /** The pieces of a trace, the oldest first; each beyond the limits counts as one omitted span. */
  read(traceId: string): readonly Piece[] {
    const start = `${idStart}${traceId}"`
    let length = 0
    return this.#statements.blocksOf.all(hashText(traceId)).flatMap(({ block }, index): Piece[] => {
      if (index >= maxTraceBlocks || length >= maxTraceLength) {
        return [{ traceId, spans: [], logs: [], omittedCount: 1 }]
      }
      const lines = this.#linesOf(Number(block)).filter((line) => line.startsWith(start))
      for (const line of lines) length += line.length
      return lines.map((line) => JSON.parse(line) as Piece)
    })
  }

  has(traceId: string): boolean {
    return this.#statements.blocksOf.get(hashText(traceId)) !== undefined
  }

  /**
   * Traces with pieces that began before `before`, of blocks that have all `terms`, the newest block first.
   * @param mayMatch a look at the JSON of a piece, which costs less than reading it.
   * @yields with them the begin of the newest piece in that block and all that follow.
   */
  *find(
    terms: readonly number[],
    mayMatch: (json: string) => boolean,
    before: number,
  ): Generator<{ readonly newestAt: number; readonly traceIds: readonly string[] }> {
    for (const { id, last_at: newestAt } of this.#statements.blocksBefore.all(before)) {
      if (terms.length > 0) {
        const { terms: packed } = this.#statements.terms.get(id!)!
        if (!hasTerms(unpack(packed as Uint8Array<ArrayBuffer>), terms)) continue
      }
      const found = this.#linesOf(Number(id)).filter(mayMatch)
      yield {
        newestAt: Number(newestAt),
        traceIds: found.map((line) => copyText(line.slice(idStart.length, idStart.length + 32))),
      }
    }
  }

  /** Adds the figures of an interval of 10 s. */
  writeFlows(at: number, counts: FlowCounts): void {
    this.#transact(() => {
      for (const step of Object.values(flowSteps)) {
        const start = Math.floor(at / step) * step
        const sum: FlowCounts = new Map(this.readFlows(step, start, start)[0]?.counts)
        addCounts(sum, counts)
        this.#statements.flow.run(step, start, compress(JSON.stringify([...sum])))
      }
      this.#statements.deleteFlows.run(flowSteps.fine, at - fineAgeMs)
    })
  }

  /** Figures of the intervals that begin from `first` to `last`. */
  readFlows(
    step: number,
    first: number,
    last: number,
  ): readonly { readonly at: number; readonly counts: FlowCounts }[] {
    return this.#statements.flows.all(step, first, last).map(({ at, body }) => ({
      at: Number(at),
      counts: new Map(JSON.parse(decompress(body as Uint8Array)) as [string, Figures][]),
    }))
  }

  /** Removes what began before `oldestAt`, and the oldest blocks beyond `maxBytes`. */
  prune(oldestAt: number, maxBytes: number): void {
    const { oldBlock, sums, deleteBlocks, deleteTraces, deleteFlows } = this.#statements
    deleteFlows.run(flowSteps.coarse, oldestAt)
    let lastId = Number(oldBlock.get(oldestAt)?.['id'] ?? 0)
    const excess = this.sizeBytes - maxBytes
    if (excess > 0) {
      // A twentieth more than needed: looking for the traces of a block costs the same for many.
      const { first_id: firstId, last_id: newestId } = sums.get()!
      const share = Math.min(1, excess / this.sizeBytes + 0.05)
      const count = Math.ceil((Number(newestId) - Number(firstId) + 1) * share)
      lastId = Math.max(lastId, Number(firstId) + count - 1)
    }
    if (lastId === 0) return
    // An empty table gives its ids anew.
    this.#lastRead = undefined
    this.#transact(() => {
      deleteBlocks.run(lastId)
      deleteTraces.run(lastId)
    })
    this.#spanCount = Number(sums.get()!['span_count'])
  }

  close(): void {
    this.#db.close()
  }

  #linesOf(id: number): readonly string[] {
    if (this.#lastRead?.id === id) return this.#lastRead.lines
    const row = this.#statements.body.get(id)
    const lines = row === undefined ? [] : decompress(row['body'] as Uint8Array).split('\n')
    this.#lastRead = { id, lines }
    return lines
  }

  #transact(work: () => void): void {
    this.#db.exec('BEGIN')
    try {
      work()
      this.#db.exec('COMMIT')
    } catch (error) {
      if (this.#db.isTransaction) this.#db.exec('ROLLBACK')
      throw error
    }
  }
}

function prepareAll(db: DatabaseSync) {
  const prepare = (sql: string): StatementSync => db.prepare(sql)
  return {
    sums: prepare(
      'SELECT coalesce(sum(span_count), 0) span_count, min(id) first_id, max(id) last_id FROM block',
    ),
    size: prepare(
      `SELECT (page_count - freelist_count) * page_size size
       FROM pragma_page_count, pragma_freelist_count, pragma_page_size`,
    ),
    oldest: prepare('SELECT first_at FROM block ORDER BY id LIMIT 1'),
    block: prepare(
      'INSERT INTO block (first_at, last_at, span_count, terms, body) VALUES (?, ?, ?, ?, ?)',
    ),
    trace: prepare('INSERT OR IGNORE INTO trace VALUES (?, ?)'),
    blocksOf: prepare('SELECT block FROM trace WHERE hash = ? ORDER BY block'),
    blocksBefore: prepare(
      'SELECT id, last_at FROM block WHERE first_at < ? ORDER BY last_at DESC, id DESC',
    ),
    terms: prepare('SELECT terms FROM block WHERE id = ?'),
    body: prepare('SELECT body FROM block WHERE id = ?'),
    flow: prepare('INSERT OR REPLACE INTO flow VALUES (?, ?, ?)'),
    flows: prepare('SELECT at, body FROM flow WHERE step = ? AND at BETWEEN ? AND ? ORDER BY at'),
    oldBlock: prepare('SELECT max(id) id FROM block WHERE last_at < ?'),
    deleteBlocks: prepare('DELETE FROM block WHERE id <= ?'),
    deleteTraces: prepare('DELETE FROM trace WHERE block <= ?'),
    deleteFlows: prepare('DELETE FROM flow WHERE step = ? AND at < ?'),
  }
}

/** The fastest level: neighbours are so similar that others gain little. */
function compress(text: string): Uint8Array {
  return zstdCompressSync(text, { params: { [constants.ZSTD_c_compressionLevel]: 1 } })
}

function decompress(bytes: Uint8Array): string {
  return zstdDecompressSync(bytes).toString()
}

function unpack(bytes: Uint8Array<ArrayBuffer>): Uint32Array {
  const aligned = bytes.byteOffset % 4 === 0 ? bytes : bytes.slice()
  return new Uint32Array(aligned.buffer, aligned.byteOffset, aligned.length / 4)
}
