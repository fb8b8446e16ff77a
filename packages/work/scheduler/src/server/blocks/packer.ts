/**
 * Moves firings into blocks: it writes the rows, and then the commands `pack`, which leave out each
 * firing that has changed in between. Small blocks are merged like the digits of a binary counter.
 */
import type { StoredRow } from '@settee/journal/internal/tables'
import { buildFilter, isEndedKind, isLineKind, maxBlockCount } from '../../core/blocks/block.ts'
import { isTimedKind, setIds } from '../../core/blocks/block.ts'
import { versionOf } from '../../core/blocks/transitions.ts'
import { callName } from '../../core/call-ids.ts'
import type { Content } from '../../core/commands.ts'
import type { Block, Firing } from '../../core/state.ts'
import { isRowError, type Failures } from '../eviction/failures.ts'
import type { EvictionPorts } from '../eviction/ports.ts'
import type { RowCollector } from '../eviction/row-collector.ts'
import { encodeRow, pickWrite } from '../eviction/row-format.ts'
import {
  blockKeyOf,
  blockRow,
  timeOf,
  toEntries,
  type BlockRows,
  type Entry,
} from './block-rows.ts'
import { sizeOfFiring, type Group } from './candidates.ts'

export interface PackerPorts extends EvictionPorts {
  readonly rows: BlockRows
  readonly failures: Failures
  readonly collector: RowCollector
  readonly countEvictions: (count: number) => void
}

interface Draft {
  readonly row: StoredRow
  readonly command: Content<'pack'>
  readonly firings: readonly Firing[]
}

export const maxBlockBytes = 2 ** 20
/** A larger firing would not fit into the command that brings it back. */
const maxOpenEntryBytes = 7 * 2 ** 20
const [maxBatchCount, maxBatchBytes] = [200, 2 ** 21]
/** A block of ended firings expires with its last one, so it spans at most one such period. */
const endedPeriodMs = 3_600_000

export class Packer {
  readonly #ports: PackerPorts
  readonly #heldUntilMs = new WeakMap<Firing, number>()
  /** The commands that are on their way to the journal. */
  readonly #proposed = new Map<Draft, Promise<unknown>>()

  constructor(ports: PackerPorts) {
    this.#ports = ports
  }

  readonly mayPack = (firing: Firing): boolean =>
    (this.#heldUntilMs.get(firing) ?? 0) <= this.#ports.host.steadyMs

  /** Like `Evictor.hold`. */
  hold(firing: Firing, holdMs: number): Promise<unknown> | undefined {
    const untilMs = Math.max(this.#heldUntilMs.get(firing) ?? 0, this.#ports.host.steadyMs + holdMs)
    this.#heldUntilMs.set(firing, untilMs)
    return this.#proposed.entries().find(([{ firings }]) => firings.includes(firing))?.[1]
  }

  /** Throws what the table and the journal throw. */
  async pack(groups: readonly Group[]): Promise<void> {
    const merged = new Set<Block>()
    let [drafts, sizeBytes] = [[] as Draft[], 0]
    for (const group of groups.flatMap(split)) {
      const draft = await this.#draft(group, merged)
      if (draft !== undefined) sizeBytes += drafts[drafts.push(draft) - 1]!.row.bytes.length
      if (drafts.length < maxBatchCount && sizeBytes < maxBatchBytes) continue
      await this.#store(drafts)
      ;[drafts, sizeBytes] = [[], 0]
    }
    await this.#store(drafts)
  }

  /** Takes the firings as they are now, unless they have changed since they were chosen. */
  async #draft(part: Part, merged: Set<Block>): Promise<Draft | undefined> {
    const { state, random } = this.#ports.host
    const { job, kind, line } = part
    const isEnded = isEndedKind(kind)
    const isAsChosen = (one: Firing): boolean =>
      isEnded || (state.firings.get(one.id) === one && versionOf(one) === part.versions.get(one))
    const firings = part.firings.filter(isAsChosen).sort((one, other) => one.id - other.id)
    if (firings.length === 0) return undefined
    const entries = toEntries(firings, (one) => part.at ?? timeOf(one, kind), part.sizeBytes)
    if (!isEnded && entries[0]!.bytes.length > maxOpenEntryBytes)
      return void this.#heldUntilMs.set(firings[0]!, Infinity)
    const versions = isEnded ? [] : firings.map((one) => part.versions.get(one)!)
    const { ids } = setIds(
      {},
      entries.map(({ id }) => id),
    )
    const olds = await this.#merge(part, entries, merged)
    let keptUntilMs = isEnded
      ? 0
      : Math.min(Number.MAX_SAFE_INTEGER, ...olds.map((one) => one.keptUntilMs))
    for (const { key } of keptUntilMs > 0 ? firings : []) {
      keptUntilMs = Math.min(keptUntilMs, state.keptIds.find(callName(job.name, key))?.untilMs ?? 0)
      if (keptUntilMs === 0) break
    }
    const times = entries.map(({ at }) => at)
    const at = isTimedKind(kind) ? Math.min(...times) : Math.max(...times)
    const sizeBytes = entries.reduce((sum, one) => sum + one.bytes.length + one.key.length + 24, 0)
    const { bytes, write, checksum } = encodeRow(blockRow, entries, pickWrite(random), sizeBytes)
    // prettier-ignore
    const command = {
      job: job.name, kind, line, write, checksum, at, keptUntilMs, sizeBytes: bytes.length,
      filter: Buffer.from(buildFilter(entries.map(({ key }) => key)).buffer), firings: Buffer.from(ids.buffer),
      versions, merged: olds.map((one) => one.write),
    }
    return { row: { ...blockKeyOf({ write }), bytes }, command, firings }
  }

  /** Adds the entries of the small blocks that precede the new one, and returns those blocks. */
  async #merge(part: Part, entries: Entry[], merged: Set<Block>): Promise<Block[]> {
    const { host, rows } = this.#ports
    const { job, kind, line } = part
    const own = host.state.blocks.byJob.get(job)
    const olds: Block[] = []
    if (own === undefined || 2 * entries.length > maxBlockCount) return olds
    const earlier = [...((isLineKind(kind) ? own.lines.get(line) : own.others.get(kind)) ?? [])]
    const periodOf = (at: number): number => Math.floor(at / endedPeriodMs)
    const [first, ids] = [entries[0]!, new Set(entries.map(({ id }) => id))]
    let { sizeBytes } = part
    for (const old of earlier.reverse()) {
      sizeBytes += old.sizeBytes
      const isSmall = old.count <= Math.min(2 * entries.length, maxBlockCount - entries.length)
      if (!isSmall || sizeBytes > maxBlockBytes || old.kind !== kind || merged.has(old)) break
      if (isLineKind(kind) && old.firstId > first.id) break
      if (isEndedKind(kind) && periodOf(old.at) !== periodOf(first.at)) break
      const found = await rows.read(old).catch((error: unknown) => {
        if (!isRowError(error)) throw error
      })
      if (found === undefined || found.some(({ id }) => ids.has(id))) break
      entries.push(...found)
      olds.push(old)
      merged.add(old)
    }
    if (olds.length > 0) entries.sort((one, other) => one.id - other.id)
    return olds
  }

  async #store(drafts: readonly Draft[]): Promise<void> {
    const { store, failures, collector } = this.#ports
    if (drafts.length === 0) return
    for (const { command } of drafts) collector.writingBlocks.add(command.write)
    try {
      await failures.watch('write', store.put(drafts.map(({ row }) => row)))
    } catch (error) {
      for (const { command } of drafts) collector.writingBlocks.delete(command.write)
      collector.scanSoon()
      throw error
    }
    const results = await Promise.allSettled(drafts.map((draft) => this.#propose(draft)))
    const failure = results.find((one) => one.status === 'rejected')
    if (failure !== undefined) throw failure.reason
  }

  async #propose(draft: Draft): Promise<void> {
    const { host, collector, countEvictions } = this.#ports
    const { command, firings } = draft
    const { write, kind } = command
    // No firing has the version that is one above its own.
    const versions = command.versions.map((one, i) => one + Number(!this.mayPack(firings[i]!)))
    const result = host.writer.submit('pack', { ...command, versions })
    if (!isEndedKind(kind)) this.#proposed.set(draft, result)
    try {
      const count = await result
      if (count > 0 && !isEndedKind(kind)) countEvictions(count)
    } finally {
      this.#proposed.delete(draft)
      // The row must stay while the outcome of its command is unknown.
      if (!host.writer.isProposed('pack', (one) => one.write === write)) {
        collector.writingBlocks.delete(write)
        if (!host.state.blocks.byWrite.has(write)) collector.dropKey(blockKeyOf(command))
      }
    }
  }
}

/** The firings of one block, with the versions in which they were chosen. */
interface Part extends Group {
  readonly firings: Firing[]
  readonly versions: Map<Firing, number>
  sizeBytes: number
}

function split(group: Group): Part[] {
  const parts: Part[] = []
  for (const firing of group.firings) {
    const sizeBytes = sizeOfFiring(firing)
    let last = parts.at(-1)
    if (
      !last ||
      last.firings.length === maxBlockCount ||
      last.sizeBytes + sizeBytes > maxBlockBytes
    )
      parts.push((last = { ...group, firings: [], versions: new Map(), sizeBytes: 0 }))
    last.firings.push(firing)
    last.sizeBytes += sizeBytes
    if (!isEndedKind(group.kind)) last.versions.set(firing, versionOf(firing))
  }
  return parts
}
