/**
 * Spans of traces that are under way. Services send theirs at different times, each every few seconds,
 * and whether a trace is worth keeping shows at its end. So they wait here for one another.
 */
import type { TraceLog, TraceSpan } from '../api.ts'
import type { Sink } from './otlp-span.ts'
import type { Piece } from './trace-database.ts'

export interface GatheringLimits {
  /** A trace of which nothing came for so long is complete, in ms; SDKs send every 5 s. */
  readonly quietMs: number
  /** No trace waits longer, in ms; what comes later is its next piece. */
  readonly maxWaitMs: number
  /** Spans and log lines of all traces that wait; beyond it the oldest traces are complete. */
  readonly maxItems: number
  /** Spans and log lines of a piece; further ones are omitted. */
  readonly maxPieceItems: number
  /** The same two limits in bytes, as {@link sizeOf} counts them. */
  readonly maxBytes: number
  readonly maxPieceBytes: number
}

export const gatheringLimits: GatheringLimits = {
  quietMs: 6000,
  maxWaitMs: 20_000,
  maxItems: 100_000,
  maxPieceItems: 5000,
  maxBytes: 128 * 2 ** 20,
  maxPieceBytes: 8 * 2 ** 20,
}

/** How often all are looked at, in ms. */
const searchPeriodMs = 500

interface OpenPiece extends Piece {
  readonly spans: TraceSpan[]
  readonly logs: TraceLog[]
  omittedCount: number
  readonly firstMs: number
  lastMs: number
  sizeBytes: number
}

export class Gathering implements Sink {
  readonly #limits: GatheringLimits
  /** In the order in which they began. */
  readonly #pieces = new Map<string, OpenPiece>()
  #itemCount = 0
  #searchedMs = 0
  #sizeBytes = 0
  /** On a clock that only runs forward, in ms; set before anything is added. */
  nowMs = 0

  constructor(limits: GatheringLimits) {
    this.#limits = limits
  }

  get itemCount(): number {
    return this.#itemCount
  }

  addSpan(traceId: string, span: TraceSpan): void {
    const piece = this.#pieceOf(traceId, sizeOf(span) + span.name.length + span.error.length)
    if (piece !== undefined) piece.spans.push(span)
  }

  addLog(traceId: string, log: TraceLog): void {
    const piece = this.#pieceOf(traceId, sizeOf(log) + log.component.length + log.message.length)
    if (piece !== undefined) piece.logs.push(log)
  }

  /** What has come of a trace; undefined when nothing waits. */
  get(traceId: string): Piece | undefined {
    return this.#pieces.get(traceId)
  }

  get pieces(): Iterable<Piece> {
    return this.#pieces.values()
  }

  /** Removes spans and log lines that are written already. */
  removeKnown(read: (traceId: string) => readonly Piece[]): void {
    for (const [traceId, piece] of this.#pieces) {
      const known = read(traceId)
      if (known.length === 0) continue
      const ids = new Set(known.flatMap(({ spans }) => spans.map(({ id }) => id)))
      const lines = new Set(known.flatMap(({ logs }) => logs.map(keyOfLog)))
      this.#itemCount -= piece.spans.length + piece.logs.length
      keepOnly(piece.spans, ({ id }) => !ids.has(id))
      keepOnly(piece.logs, (log) => !lines.has(keyOfLog(log)))
      this.#itemCount += piece.spans.length + piece.logs.length
      if (piece.spans.length + piece.logs.length === 0) this.#remove(piece)
    }
  }

  /** Removes traces that are complete, or all, and yields them; the oldest when there is no room. */
  *takeComplete(all = false): Generator<readonly [piece: Piece, sizeBytes: number]> {
    const { quietMs, maxWaitMs, maxItems, maxBytes } = this.#limits
    const isTime = all || this.nowMs - this.#searchedMs >= searchPeriodMs
    if (isTime) this.#searchedMs = this.nowMs
    for (const [traceId, piece] of this.#pieces) {
      const isFull = this.#itemCount > maxItems || this.#sizeBytes > maxBytes
      if (!isFull && !isTime) return
      const isComplete =
        this.nowMs - piece.lastMs >= quietMs || this.nowMs - piece.firstMs >= maxWaitMs
      if (!all && !isComplete && !isFull) continue
      this.#remove(piece)
      const { spans, logs, omittedCount } = piece
      yield [{ traceId, spans, logs, omittedCount }, piece.sizeBytes]
    }
  }

  #remove({ traceId, spans, logs, sizeBytes }: OpenPiece): void {
    this.#pieces.delete(traceId)
    this.#itemCount -= spans.length + logs.length
    this.#sizeBytes -= sizeBytes
  }

  /** Undefined when the piece is full. */
  #pieceOf(traceId: string, sizeBytes: number): OpenPiece | undefined {
    let piece = this.#pieces.get(traceId)
    if (piece === undefined) {
      const { nowMs } = this
      piece = {
        traceId,
        spans: [],
        logs: [],
        omittedCount: 0,
        firstMs: nowMs,
        lastMs: nowMs,
        sizeBytes: 0,
      }
      this.#pieces.set(traceId, piece)
    }
    piece.lastMs = this.nowMs
    const { maxPieceItems, maxPieceBytes } = this.#limits
    const itemCount = piece.spans.length + piece.logs.length
    if (itemCount >= maxPieceItems || piece.sizeBytes + sizeBytes > maxPieceBytes) {
      piece.omittedCount++
      return undefined
    }
    this.#itemCount++
    this.#sizeBytes += sizeBytes
    piece.sizeBytes += sizeBytes
    return piece
  }
}

/** What an attribute takes beside its texts. */
const attributeBytes = 48

/** About the memory of service and attributes, a byte for a character. */
function sizeOf({ service, attributes }: TraceSpan | TraceLog): number {
  let size = service.length
  for (const name in attributes) {
    const value = attributes[name]
    size += attributeBytes + name.length + (typeof value === 'string' ? value.length : 0)
  }
  return size
}

function keyOfLog({ at, spanId, message }: TraceLog): string {
  return `${at} ${spanId} ${message}`
}

function keepOnly<Item>(items: Item[], isWanted: (item: Item) => boolean): void {
  items.splice(0, items.length, ...items.filter(isWanted))
}
