/**
 * Makes one folder equal to another, by the sums of their blocks. Until the last step the target
 * stays what it was.
 *
 *     compare ─► stage ─► compare ─► stage … ─► compare ─► finish
 *     while the source is written               while it rests
 */
import { parseSegmentName } from '@settee/journal'
import type { Label, Look } from '../core/roster.ts'
import { stagedSuffix, type Block, type Copy, type Sums } from '../protocol/copying.ts'
import { isLogFile } from './folder.ts'

/** What a target lacks. */
export interface Difference {
  readonly source: Look
  readonly target: Look
  /** Of files that are mended where they are. */
  readonly patches: Block[]
  /** Files that are built aside, with the blocks that they still lack. */
  readonly staged: StagedFile[]
}

interface StagedFile {
  readonly name: string
  readonly isNew: boolean
  readonly blocks: readonly Block[]
}

/** Of one repair, which is one frame and is written twice. */
const maxPatches = 6
/** So many blocks may be staged while the queue waits. */
const maxLastBlocks = 6

export function isSmall({ staged }: Difference): boolean {
  return staged.reduce((sum, { blocks }) => sum + blocks.length, 0) <= maxLastBlocks
}

export function blocksOf(name: string, fileBytes: number, blockBytes: number): Block[] {
  return Array.from({ length: Math.ceil(fileBytes / blockBytes) }, (_, i) => {
    const at = i * blockBytes
    return { name, at, sizeBytes: Math.min(blockBytes, fileBytes - at) }
  })
}

export class Transfer {
  readonly #source: Copy
  readonly #sourceId: string
  readonly #target: Copy
  readonly #blockBytes: number
  /** Final segments that the target is known to have, by their names there. */
  readonly #done = new Set<string>()

  constructor(source: Copy, sourceId: string, target: Copy, blockBytes: number) {
    this.#source = source
    this.#sourceId = sourceId
    this.#target = target
    this.#blockBytes = blockBytes
  }

  async compare(): Promise<Difference> {
    const [source, target] = await Promise.all([this.#look(), this.#target.ask('look', {})])
    const difference: Difference = { source, target, patches: [], staged: [] }
    const there = new Set(target.names)
    for (const name of source.names.filter(isLogFile)) {
      const isShared = source.history === target.history && isFinal(name, target)
      if (there.has(name) && isShared && isFinal(name, source)) continue
      const theirs = [name + stagedSuffix, name].find((one) => there.has(one))
      await this.#unlessRemoved(name, this.#compareFile(difference, name, theirs))
    }
    return difference
  }

  async stage({ source, target, staged }: Difference): Promise<void> {
    const wanted = new Set(staged.map(({ name }) => name + stagedSuffix))
    for (const name of target.names) {
      if (!isLogFile(name) && !wanted.has(name)) await this.#target.ask('remove', { name })
    }
    for (const file of staged) {
      await this.#unlessRemoved(file.name, this.#stageFile(file))
      if (isFinal(file.name, source)) this.#done.add(file.name + stagedSuffix)
    }
  }

  /** The source must not have changed since `difference` was begun. */
  async finish(difference: Difference, label: Label): Promise<void> {
    const { source, target, patches, staged } = difference
    await this.stage(difference)
    const pieces = []
    for (const block of patches) {
      const { bytes } = await this.#source.ask('read', block)
      pieces.push(bytes.length > 0 ? bytes : new Uint8Array(block.sizeBytes))
    }
    const published = staged.map(({ name }) => name)
    const removed = [...new Set(target.names.filter(isLogFile)).difference(new Set(source.names))]
    const isEqual = patches.length + published.length + removed.length === 0
    if (isEqual) return this.#target.ask('label', label)
    const bytes = Buffer.concat(pieces)
    await this.#target.ask('repair', { patches, bytes, published, removed, label })
  }

  async #compareFile(difference: Difference, name: string, theirs?: string): Promise<void> {
    const { source, patches, staged } = difference
    if (theirs !== undefined && this.#done.has(theirs)) {
      if (theirs !== name) staged.push({ name, isNew: false, blocks: [] })
      return
    }
    const [wanted, found] = await Promise.all([
      this.#sumsOf(this.#source, name, theirs === undefined ? Number.MAX_SAFE_INTEGER : 0),
      theirs === undefined ? undefined : this.#sumsOf(this.#target, theirs, 0),
    ])
    const all = blocksOf(name, wanted.sizeBytes, this.#blockBytes)
    const blocks = all.filter((_, i) => wanted.sums[i] !== found?.sums[i])
    const isTooMuch = theirs === name && patches.length + blocks.length > maxPatches
    if (wanted.sizeBytes !== found?.sizeBytes || isTooMuch) {
      staged.push({ name, isNew: true, blocks: all })
    } else if (theirs !== name) staged.push({ name, isNew: false, blocks })
    else if (blocks.length > 0) patches.push(...blocks)
    else if (isFinal(name, source)) this.#done.add(name)
  }

  /** From behind the end of the file it gives the size alone. */
  async #sumsOf(copy: Copy, name: string, from: number): Promise<Sums> {
    const sums: string[] = []
    for (let at = from; ;) {
      const some = await copy.ask('sums', { name, at })
      sums.push(...some.sums)
      at += some.sums.length * this.#blockBytes
      if (at >= some.sizeBytes) return { sizeBytes: some.sizeBytes, sums }
    }
  }

  async #stageFile({ blocks, isNew }: StagedFile): Promise<void> {
    for (const block of blocks) {
      const { bytes } = await this.#source.ask('read', block)
      await this.#target.ask('stage', { ...block, bytes, isNew: isNew && block.at === 0 })
    }
  }

  /** Retention goes on meanwhile. */
  async #unlessRemoved(name: string, work: Promise<void>): Promise<void> {
    try {
      await work
    } catch (error) {
      if ((await this.#look()).names.includes(name)) throw error
    }
  }

  async #look(): Promise<Look> {
    const look = await this.#source.ask('look', {})
    if (look.id !== this.#sourceId) throw new Error('the folder to copy from was emptied')
    return look
  }
}

function isFinal(name: string, { openSegment }: Label): boolean {
  return (parseSegmentName(name) ?? Infinity) < openSegment
}
