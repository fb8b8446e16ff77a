/**
 * Keeps the table of blocks in step with the list of files: stores new files, merges the recent
 * writes, and deletes the blocks that no file has.
 *
 *     write the blocks ─► a batch of the journal ─► find the blocks again ─► record them
 *
 * A failover can lose the blocks without any batch, which no node would notice. After the second and
 * third step, it cannot lose them without that batch.
 */
import { tableError } from '@settee/journal/internal/tables'
import type { Random } from '@settee/kit/internal'
import type { Attempts } from './attempts.ts'
import { applyWrite, blockAt, blockBytes, cutBlock, maxBlocksPerCall } from './blocks.ts'
import type { Blocks, BlockStore } from './blocks.ts'
import type { FileCommand, FileMachine, StoredFile } from './file-machine.ts'
import { loadBlocks } from './file-reader.ts'
import type { NewFile } from './new-file.ts'

export interface BlockWriterOptions {
  readonly machine: FileMachine
  readonly blocks: BlockStore
  readonly random: Random
  /** Resolves when the command is durable and applied. After SETTEE_JOURNAL_BUSY it is not stored. */
  readonly propose: (command: FileCommand) => Promise<void>
  /** Resolves when the journal has committed a batch that was sent after the call. */
  readonly confirm: () => Promise<void>
  /** The size of the recent writes at which they are merged. */
  readonly mergeBytes: number
}

export class BlockWriter {
  readonly #options: BlockWriterOptions
  readonly #attempts: Attempts
  /** How often each file is open or being stored, by its id. */
  readonly #holdCounts = new Map<number, number>()
  /** The ids whose blocks may be unused. */
  readonly #candidates = new Set<number>()
  #hasListedFiles = false
  #isMerging = false
  #isDeleting = false

  constructor(options: BlockWriterOptions, attempts: Attempts) {
    this.#options = options
    this.#attempts = attempts
  }

  /** Keeps the blocks of a file, even if it is removed, until the result is disposed. */
  hold(id: number): Disposable {
    const counts = this.#holdCounts.set(id, (this.#holdCounts.get(id) ?? 0) + 1)
    const hold = new DisposableStack()
    hold.defer(() => {
      if (counts.get(id)! > 1) return void counts.set(id, counts.get(id)! - 1)
      counts.delete(id)
      if (this.#options.machine.has(id)) return
      this.#candidates.add(id)
      this.deleteUnused()
    })
    return hold
  }

  /** Resolves when the file is durable under this name. */
  async add(name: string, file: NewFile): Promise<void> {
    const { machine, random } = this.#options
    const id = (random.u32() >>> 11) * 2 ** 32 + random.u32()
    const replaced = machine.files.get(name)
    using _replacedHold = replaced && this.hold(replaced.id)
    using _hold = this.hold(id)
    await this.#attempts.run('background', () => this.#store(id, 0, file.toBlocks()))
    const { sizeBytes, storedBytes } = file
    await this.record({ kind: 'added', id, name, sizeBytes, storedBytes })
  }

  record(command: FileCommand): Promise<void> {
    return this.#attempts.run('write', () => this.#options.propose(command))
  }

  /** Works in the background. */
  mergeIfDue(): void {
    const { machine, mergeBytes } = this.#options
    if (this.#isMerging || machine.unmergedBytes < mergeBytes) return
    this.#isMerging = true
    this.#runInBackground(async () => {
      while (machine.unmergedBytes >= mergeBytes)
        await this.#merge(machine.files.values().find(({ writes }) => writes.length > 0)!)
      this.#isMerging = false
    })
  }

  /** Works in the background. The first call also finds what former leaders have left. */
  deleteUnused(): void {
    const { machine, blocks } = this.#options
    if (this.#isDeleting) return
    this.#isDeleting = true
    this.#runInBackground(async () => {
      for (const id of this.#hasListedFiles ? [] : await blocks.listFiles())
        this.#candidates.add(id)
      this.#hasListedFiles = true
      for (const id of this.#candidates) {
        // After the end, a file may be in the journal although this node has not applied its record.
        if (this.#attempts.endReason !== undefined) return
        if (!machine.has(id) && !this.#holdCounts.has(id)) await blocks.remove(id)
        this.#candidates.delete(id)
      }
      this.#isDeleting = false
    })
  }

  /** The next leader repeats the work that the end of the queue interrupts. */
  #runInBackground(work: () => Promise<void>): void {
    this.#attempts.run('background', work).catch(() => {})
  }

  async #merge(file: StoredFile): Promise<void> {
    const { id, storedBytes, writtenBytes } = file
    const writes = [...file.writes]
    const { index } = writes.at(-1)!
    using _hold = this.hold(id)
    const numbers = new Set<number>()
    for (const write of writes) applyWrite(write, (number) => void numbers.add(number))
    // Gaps are stored too, so that a missing block always means damage.
    for (let at = storedBytes; at < writtenBytes; at += blockBytes) numbers.add(blockAt(at))
    const blocks: Blocks = new Map()
    for (const number of [...numbers].toSorted((a, b) => a - b)) {
      const block = (await loadBlocks(this.#options.blocks, file, number, number)).get(number)!
      blocks.set(number, cutBlock(block, number, writtenBytes))
    }
    for (const write of writes) applyWrite(write, (number) => blocks.get(number))
    await this.#store(id, index, blocks)
    await this.record({ kind: 'merged', id, index, storedBytes: writtenBytes })
  }

  /** @param blocks in ascending order. */
  async #store(id: number, version: number, blocks: Blocks): Promise<void> {
    const { blocks: store, confirm } = this.#options
    const [first] = blocks.keys()
    if (first === undefined) return
    for (const rest = [...blocks]; rest.length > 0;)
      await store.write(id, version, new Map(rest.splice(0, maxBlocksPerCall)))
    await this.#attempts.run('write', confirm)
    if (new Set(await store.listBlocks(id, version, first)).isSupersetOf(blocks)) return
    throw tableError('SETTEE_JOURNAL_TABLE_AWAY', 'the database lacks rows that it had confirmed')
  }
}
