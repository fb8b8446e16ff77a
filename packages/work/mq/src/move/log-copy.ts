/** Copies the queue's log from one store to another, and verifies each file on both sides. */
import path from 'node:path'
import { parseSnapshotName, writeFully, type JournalFiles } from '@settee/journal/internal'
import { describeRanges, readAndInspect, readRange } from '@settee/journal/internal/damage'
import { mqError } from '../errors.ts'
import { isLogFile } from '../replication/replica-directory.ts'

export interface LogPlace {
  readonly files: JournalFiles
  readonly dir: string
}

/** The database stores no piece of the zeros at the end of a segment. */
const pieceBytes = 2 ** 18
const maxRounds = 50

async function listLog({ files, dir }: LogPlace): Promise<string[]> {
  return (await files.list(dir)).filter(isLogFile).toSorted()
}

export async function removeLog(place: LogPlace, kept: readonly string[] = []): Promise<void> {
  const { files, dir } = place
  for (const name of new Set(await listLog(place)).difference(new Set(kept)))
    await files.remove(path.join(dir, name))
  await files.syncDir(dir)
}

export class LogCopy {
  readonly #source: LogPlace
  readonly #target: LogPlace
  readonly #signal: AbortSignal
  /** The copied files that the source no longer writes. */
  readonly #copied = new Set<string>()
  #names: readonly string[] = []

  constructor(source: LogPlace, target: LogPlace, signal: AbortSignal) {
    this.#source = source
    this.#target = target
    this.#signal = signal
  }

  get progress(): { copiedCount: number; fileCount: number } {
    const copiedCount = this.#names.filter((name) => this.#copied.has(name)).length
    return { copiedCount, fileCount: this.#names.length }
  }

  /** Copies snapshots and sealed segments while the source is written, until little is left. */
  async catchUp(): Promise<void> {
    for (let round = 0; round < maxRounds; round++) {
      const countBefore = this.#copied.size
      await this.#copyFiles('sealed')
      if (this.#copied.size - countBefore <= 1) return
    }
    throw mqError('SETTEE_MQ_BUSY', 'messages arrive faster than they can be copied')
  }

  /** Makes the target identical to the source, whose journal must be closed. */
  finish(): Promise<void> {
    return this.#copyFiles('all')
  }

  async #copyFiles(which: 'sealed' | 'all'): Promise<void> {
    const { files, dir } = this.#source
    this.#names = await listLog(this.#source)
    for (const name of this.#names.filter((one) => !this.#copied.has(one))) {
      this.#signal.throwIfAborted()
      const file = path.join(dir, name)
      const [read] = await Promise.allSettled([readAndInspect(files, file)])
      // Retention may remove a file at any moment.
      if (which === 'sealed' && !(await files.list(dir)).includes(name)) continue
      if (read.status === 'rejected') throw read.reason
      const { bytes, ranges, isFinal } = read.value
      if (which === 'sealed' && !isFinal && parseSnapshotName(name) === undefined) continue
      if (ranges.length > 0) {
        const message = `${file} is damaged at ${describeRanges(ranges)}; run \`settee mq quarantine\` first`
        throw mqError('SETTEE_MQ_REFUSED', message)
      }
      await this.#store(name, bytes)
      this.#copied.add(name)
    }
    await removeLog(this.#target, this.#names)
  }

  async #store(name: string, bytes: Buffer): Promise<void> {
    const { files, dir } = this.#target
    const file = path.join(dir, name)
    const handle = await files.create(file)
    try {
      for (let at = 0; at < bytes.length; at += pieceBytes)
        await writeFully(handle, bytes.subarray(at, at + pieceBytes), at)
      await handle.sync()
    } finally {
      await handle.close()
    }
    if (!bytes.equals(await readRange(files, file, 0, Infinity)))
      throw mqError('SETTEE_MQ_REFUSED', `${file} differs from what was written to it`)
  }
}
