/**
 * The file system of a queue in the journal's database, on the leader. A write is a record of the
 * cluster's journal, which fences it, resolves commits in doubt and detects lost commits.
 *
 * While the database is unavailable, reads fail and changes wait.
 */
import path from 'node:path'
import type { JournalFile, JournalFiles } from '@settee/journal/internal'
import { assert, type Clock } from '@settee/kit/internal'
import { Attempts } from './attempts.ts'
import { BlockWriter, type BlockWriterOptions } from './block-writer.ts'
import { blockAt, blockBytes, isAllZeros } from './blocks.ts'
import type { FileCommand, StoredFile } from './file-machine.ts'
import { FileReader } from './file-reader.ts'
import { NewFile } from './new-file.ts'

export interface DatabaseFilesOptions extends BlockWriterOptions {
  readonly clock: Clock
  /** The size of the recent writes, which every node has in memory, at which further writes wait. */
  readonly maxUnmergedBytes: number
  readonly maxCachedBlocks: number
}

export const defaultFileLimits = {
  mergeBytes: 2 * 2 ** 20,
  maxUnmergedBytes: 32 * 2 ** 20,
  maxCachedBlocks: 256,
}

/** All paths are below this one, which messages show in the place of a folder. */
export const databaseDir = 'settee_mq_block'
/** A longer write takes several batches, so that it does not delay transactions and jobs. */
const maxBlocksPerWrite = 8

export class DatabaseFiles implements JournalFiles {
  readonly attempts: Attempts
  repair?: (path: string) => Promise<boolean>
  /** While set, writes do not wait for the table, because other modules wait for the queue's start. */
  isRecovering = false
  readonly #options: DatabaseFilesOptions
  readonly #reader: FileReader
  readonly #writer: BlockWriter
  /** The temporary files, by name. They do not survive this node's lead. */
  readonly #newFiles = new Map<string, NewFile>()

  /** Create only one for each machine. It begins to delete unused blocks. */
  constructor(options: DatabaseFilesOptions) {
    this.#options = options
    this.attempts = new Attempts(options.clock, options.random)
    this.#reader = new FileReader(options.blocks, options.maxCachedBlocks)
    this.#writer = new BlockWriter(options, this.attempts)
    options.machine.onWrite = (file, write) => this.#reader.onWrite(file, write)
    this.#writer.deleteUnused()
  }

  /** Records whether the queue is in these files. */
  choose(isInUse: boolean): Promise<void> {
    return this.#writer.record({ kind: 'chosen', isInUse })
  }

  /** A directory is only a part of names. */
  async makeDir(): Promise<void> {}

  /** Each change is durable when it resolves. */
  async syncDir(): Promise<void> {}

  /** The lease is the lock. */
  async lockDir(): Promise<() => Promise<void>> {
    return async () => {}
  }

  async list(dir: string): Promise<string[]> {
    const parent = nameOf(dir) || '.'
    return [...this.#options.machine.files.keys(), ...this.#newFiles.keys()]
      .filter((name) => path.posix.dirname(name) === parent)
      .map((name) => path.posix.basename(name))
  }

  /** The file can only be written. It is stored when it is closed, or as `*.tmp` when it is renamed. */
  async create(filePath: string): Promise<JournalFile> {
    const file = new NewFile()
    this.#newFiles.set(nameOf(filePath), file)
    return {
      sizeBytes: 0,
      read: () => Promise.reject(new Error(`${filePath} is open only for writing`)),
      async write(bytes, at) {
        file.write(bytes, at)
        return bytes.length
      },
      // The writer of a large snapshot relies on this call to let other work run.
      sync: () => new Promise((resolve) => void setImmediate(resolve)),
      close: async () => (filePath.endsWith('.tmp') ? undefined : this.rename(filePath, filePath)),
    }
  }

  /**
   * The file stays readable until it is closed, even if it is removed.
   * @param reader one without a cache sees damage, and displaces nothing that consumers need.
   */
  async open(filePath: string, reader: FileReader = this.#reader): Promise<JournalFile> {
    const file = this.#options.machine.files.get(nameOf(filePath))
    if (file === undefined)
      throw Object.assign(new Error(`${filePath} does not exist`), { code: 'ENOENT' })
    const hold = this.#writer.hold(file.id)
    return {
      sizeBytes: file.sizeBytes,
      read: (into, at) => reader.read(file, into, at),
      write: (bytes, at) => this.#write(file, bytes, at),
      sync: async () => {},
      close: async () => hold[Symbol.dispose](),
    }
  }

  async rename(from: string, to: string): Promise<void> {
    const file = this.#newFiles.get(nameOf(from))
    assert(file !== undefined, 'only a new file is renamed')
    this.#newFiles.delete(nameOf(from))
    await this.#writer.add(nameOf(to), file)
  }

  async remove(filePath: string): Promise<void> {
    const name = nameOf(filePath)
    const file = this.#options.machine.files.get(name)
    if (this.#newFiles.delete(name) || file === undefined) return
    using _hold = this.#writer.hold(file.id)
    await this.#writer.record({ kind: 'removed', name })
  }

  /** A short write ends at a sector, so a change of leader leaves what a power loss would. */
  async #write(file: StoredFile, bytes: Uint8Array, at: number): Promise<number> {
    const { machine, maxUnmergedBytes, propose } = this.#options
    const part = bytes.subarray(0, (blockAt(at) + maxBlocksPerWrite) * blockBytes - at)
    const isUnwritten = at >= file.writtenBytes && at + part.length <= file.sizeBytes
    if (part.length === 0 || (isUnwritten && isAllZeros(part))) return part.length
    const command: FileCommand = { kind: 'written', id: file.id, at, bytes: Buffer.from(part) }
    await this.attempts.run('write', () => {
      this.#writer.mergeIfDue()
      if (machine.unmergedBytes < maxUnmergedBytes || this.isRecovering) return propose(command)
      const reason = this.attempts.findFailing()?.reason ?? `writes to ${databaseDir} are too slow`
      return Promise.reject(new Error(reason))
    })
    return part.length
  }
}

function nameOf(filePath: string): string {
  return filePath.slice(databaseDir.length + 1).replaceAll(path.sep, '/')
}
