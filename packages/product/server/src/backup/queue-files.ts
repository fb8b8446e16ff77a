/** The queue's files as entries of a backup, which are the same for both stores. */
import type { FileHandle } from 'node:fs/promises'
import { readFully } from '@settee/journal/internal'
import type { HeldFile } from '@settee/journal/internal/backup'
import type { LogFile } from '@settee/mq/internal/backup'
import { pieceBytes, read, readEntries, type Entry } from './format.ts'

const zeros = Buffer.alloc(pieceBytes)

export async function* folderEntriesOf(
  files: readonly HeldFile[],
  verify?: (name: string) => Promise<void>,
): AsyncGenerator<Entry> {
  for (const { name, handle, endsAt } of files) {
    // Verifying may repair the file. A repair writes in place, so the open file handle sees the
    // repaired bytes.
    await verify?.(name)
    const { size } = await handle.stat()
    for (let start = 0; start < size; start += pieceBytes) {
      const sizeBytes = Math.min(pieceBytes, size - start)
      const body = await read(handle, start, Math.max(Math.min(sizeBytes, endsAt - start), 0))
      yield toEntry(name, sizeBytes, body)
    }
    await handle.close()
  }
}

export async function* databaseEntriesOf(files: readonly LogFile[]): AsyncGenerator<Entry> {
  for (const file of files) {
    for (let start = 0; start < file.sizeBytes; start += pieceBytes) {
      const body = Buffer.alloc(Math.min(pieceBytes, file.sizeBytes - start))
      await readFully(file, body, start)
      yield toEntry(file.name, body.length, body)
    }
  }
}

function toEntry(name: string, sizeBytes: number, body: Buffer): Entry {
  return [{ kind: 'queue', name, sizeBytes }, body.equals(zeros) ? Buffer.of() : body]
}

/** Holds one file in memory at a time. */
export async function* readQueueFiles(
  backup: FileHandle,
): AsyncGenerator<{ name: string; pieces: Uint8Array[] }> {
  let name = ''
  let pieces: Uint8Array[] = []
  for await (const [head, body] of readEntries(backup, ['queue'])) {
    if (head.kind !== 'queue') continue
    if (head.name !== name && name !== '') yield { name, pieces }
    if (head.name !== name) [name, pieces] = [head.name, []]
    pieces.push(body.length === head.sizeBytes ? body : Buffer.concat([body], head.sizeBytes))
  }
  if (name !== '') yield { name, pieces }
}
