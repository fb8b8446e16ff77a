/**
 * Writes and reads the rows of blocks. An entry is decoded only when its firing is needed.
 *
 *     row     | version | entries, by rising id |
 *     entry   | id | due time | enqueue id | the firing with its runs |
 */
import type { RowKey } from '@settee/journal/internal/tables'
import { sizeRange } from '@settee/kit/internal'
import { bytes, list, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import { ByteWriter } from '@settee/wire/internal'
import { isEndedKind, listIds, readerOf, type BlockKind } from '../../core/blocks/block.ts'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import { firingFields, readFiring } from '../../core/firing-fields.ts'
import { keyOf, type Block, type Firing } from '../../core/state.ts'
import type { Failures } from '../eviction/failures.ts'
import type { EvictionPorts } from '../eviction/ports.ts'
import { decodeRow } from '../eviction/row-format.ts'

/** @format */
const entry = struct({ id: uint, at: uint, key: text, bytes })
export const blockRow = list(entry)
export type Entry = ValueOf<typeof entry>

const maxCachedBytes = 2 ** 22

/** No job has the id 0, so the rows of stubs have other keys. */
export function blockKeyOf({ write }: Pick<RowRef, 'write'>): RowKey {
  return { owner: write, part: 0, writeId: write }
}

/** @param sizeBytes an estimate. */
export function toEntries(
  firings: readonly Firing[],
  atOf: (firing: Firing) => number,
  sizeBytes: number,
): Entry[] {
  const writer = new ByteWriter(sizeBytes, sizeRange.max)
  const ends = firings.map((firing) => {
    firingFields.write(writer, firing)
    return writer.length
  })
  const { buffer, byteOffset } = writer.bytes()
  return firings.map((firing, i) => {
    const start = ends[i - 1] ?? 0
    const view = new Uint8Array(buffer, byteOffset + start, ends[i]! - start)
    return { id: firing.id, at: atOf(firing), key: keyOf(firing), bytes: view }
  })
}

/** See `Block.at`. */
export function timeOf({ scheduledAt, endedAt, runs }: Firing, kind: BlockKind): number {
  if (kind === 'retrying') return runs[0]!.dueMs
  return kind === 'dead' || isEndedKind(kind) ? endedAt : scheduledAt
}

/** Returns a copy of the firing as it is now. */
export function toFiring({ job, kind, at }: Block, { bytes: stored }: Entry): Firing {
  const firing = readFiring(readerOf(stored), job)
  if (kind === 'revived') return Object.assign(firing, { phase: 'queued', endedAt: 0 })
  if (kind !== 'discarded') return firing
  for (const run of firing.runs) run.phase = 'done'
  return Object.assign(firing, { phase: 'cancelled', stop: 'cancelled', endedAt: at })
}

export class BlockRows {
  readonly #ports: EvictionPorts & { readonly failures: Failures }
  /** The rows that were read last, or are being read. */
  readonly #cache = new Map<Block, Promise<readonly Entry[]>>()
  #cachedBytes = 0

  constructor(ports: EvictionPorts & { readonly failures: Failures }) {
    this.#ports = ports
  }

  /**
   * Returns the entries of the firings that still belong to the block, which may be none. Throws
   * SETTEE_JOB_BUSY if the row cannot be read.
   */
  async read(block: Block): Promise<Entry[]> {
    const all = await (this.#cache.get(block) ?? this.#addToCache(block))
    if (!this.#ports.host.state.blocks.has(block)) return []
    if (all.length === block.count) return [...all]
    const ids = new Set(listIds(block))
    return all.filter(({ id }) => ids.has(id))
  }

  forget(block: Block): void {
    if (this.#cache.delete(block)) this.#cachedBytes -= block.sizeBytes
  }

  #addToCache(block: Block): Promise<readonly Entry[]> {
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedBytes + block.sizeBytes <= maxCachedBytes) break
      this.forget(oldest)
    }
    const entries = this.#read(block)
    entries.catch(() => this.forget(block))
    this.#cache.set(block, entries)
    this.#cachedBytes += block.sizeBytes
    return entries
  }

  async #read(block: Block): Promise<readonly Entry[]> {
    const { host, store, failures } = this.#ports
    const [content] = await failures.watch('read', store.get([blockKeyOf(block)]))
    const row = typeof content === 'string' ? content : decodeRow(blockRow, content!, block)
    if (!host.state.blocks.has(block)) return []
    if (typeof row !== 'object') throw failures.addBlock(block, row ?? 'damaged')
    failures.blocks.delete(block)
    return row
  }
}
