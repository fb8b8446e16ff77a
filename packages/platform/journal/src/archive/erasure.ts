/** Removes users' data from archived records, and rewrites the files that have them. */
import { join } from 'node:path'
import { messageOf } from '@settee/kit/internal'
import { readFully, writeFully, type JournalFiles } from '../files.ts'
import type { Block, BlockStore } from './block-store.ts'
import { RecordWriter, type RecordCodec } from './record-codec.ts'

/** Covers the records of a subject that ended at or before `at`, in ms since the Unix epoch. */
export interface Erasure {
  readonly subject: string
  readonly at: number
}

/** The time of the erasure of each subject. */
export type Erasures = ReadonlyMap<string, number>

/** Returns the record itself if no erasure covers it. */
export function applyErasures<Item>(
  codec: RecordCodec<Item>,
  erasures: Erasures,
  item: Item,
): Item {
  if (erasures.size === 0 || codec.erasure === undefined) return item
  const at = erasures.get(codec.erasure.subjectOf(item)) ?? -1
  return codec.endedAtOf(item) <= at ? codec.erasure.erase(item) : item
}

export interface FileEraserOptions<Item> {
  readonly store: BlockStore
  readonly codec: RecordCodec<Item>
  readonly dir: string | null
  readonly files: JournalFiles
}

/** Has the JSON of the last erasure that the files reflect, so that a start repeats no others. */
const markName = 'erased.json'
/** Looking for more keys than this costs as much as decoding the records. */
const maxSearchedKeys = 20

export class FileEraser<Item> {
  /** Why some file may still have erased data. */
  problem: string | undefined
  readonly #options: FileEraserOptions<Item>
  #pending = new Map<string, number>()
  #last: Erasure | undefined
  /** The blocks that reflect all pending erasures. */
  #cleanBlocks = new WeakSet<Block>()
  #mark = ''
  #running: Promise<void> = Promise.resolve()
  #nextRun: Promise<void> | undefined

  constructor(options: FileEraserOptions<Item>) {
    this.#options = options
  }

  /** An unreadable mark only causes extra work. */
  async open(): Promise<void> {
    const { dir, files, store } = this.#options
    if (dir === null || store.blocks.length === 0) return
    try {
      const file = await files.open(join(dir, markName))
      const bytes = Buffer.alloc(file.sizeBytes)
      await readFully(file, bytes, 0).finally(() => file.close())
      this.#mark = bytes.toString()
    } catch {}
  }

  /** @param erasures oldest first. With `areRestored`, those up to the mark are skipped. */
  add(erasures: readonly Erasure[], areRestored: boolean): void {
    const marked = areRestored
      ? erasures.findLastIndex((one) => encodeMark(one) === this.#mark)
      : -1
    for (const erasure of erasures.slice(marked + 1)) {
      const { subject, at } = (this.#last = erasure)
      this.#pending.set(subject, Math.max(at, this.#pending.get(subject) ?? at))
      this.#cleanBlocks = new WeakSet()
    }
  }

  /** Rewrites the files for the erasures that were added before. Sets `problem` if it cannot. */
  run(): Promise<void> {
    return (this.#nextRun ??= this.#running =
      this.#running.then(() => {
        this.#nextRun = undefined
        return this.#erasePending().catch(
          (error: unknown) => void (this.problem = messageOf(error)),
        )
      }))
  }

  async #erasePending(): Promise<void> {
    if (this.#pending.size === 0) return
    const { store } = this.#options
    await store.loading
    const [erasures, cleanBlocks, last] = [new Map(this.#pending), this.#cleanBlocks, this.#last!]
    let problem: string | undefined
    for (const block of store.blocks.filter((one) => !cleanBlocks.has(one))) {
      if (await this.#eraseBlock(block, erasures)) cleanBlocks.add(block)
      else problem ??= block.problem?.message
    }
    await store.sync()
    this.problem = problem ?? store.writeProblem?.message
    if (this.problem !== undefined) return
    await this.#writeMark(last)
    if (cleanBlocks === this.#cleanBlocks) this.#pending = new Map()
  }

  /** @returns false if the block is unreadable, or has been removed. */
  async #eraseBlock(block: Block, erasures: Erasures): Promise<boolean> {
    const { store, codec } = this.#options
    const { head } = block
    const places = Array.from(erasures.keys(), (subject) => codec.erasure!.locate(subject)!)
    const keys = places.flatMap((place) => ('key' in place ? place.key : []))
    const hasOrder = (order: number): boolean =>
      !head || (order >= head.minOrder && order <= head.maxOrder)
    if (!places.some((place) => 'key' in place || hasOrder(place.order))) return true
    const parts = keys.length > 0 && keys.length <= maxSearchedKeys ? keys : undefined
    // The tail is read and replaced in one turn, because it may grow.
    const items = store.readUnsealed(block, codec) ?? (await store.readRecords(block, codec, parts))
    if (items === undefined) return false
    const erased = items.map((item) => applyErasures(codec, erasures, item))
    if (erased.every((item, i) => item === items[i])) return true
    block.writer = new RecordWriter()
    block.isDirty = true
    for (const item of erased) codec.write(item, block.writer)
    await store.sync()
    return true
  }

  async #writeMark(erasure: Erasure): Promise<void> {
    const { dir, files, store } = this.#options
    if (dir === null || store.blocks.length === 0) return
    const file = await files.create(join(dir, markName))
    await writeFully(file, Buffer.from(encodeMark(erasure)), 0).finally(() => file.close())
  }
}

function encodeMark({ subject, at }: Erasure): string {
  return JSON.stringify({ version: 1, subject, at })
}
