/**
 * The stream `mq-files` of the cluster's journal: the list of the queue's files in the database, and
 * the writes that their blocks may still lack.
 *
 *     content of a file = its blocks, then its recent writes in order, and zeros up to its size
 *
 * Applying the recent writes again changes nothing, so a block may already have some of them.
 */
import type { StateMachine } from '@settee/journal/internal'
import { bytes, flag, formatVersion, list, oneOf } from '@settee/kit/internal/fields'
import { struct, text, uint, type Field } from '@settee/kit/internal/fields'
import { ByteReader, ByteWriter } from '@settee/wire/internal'

/** @format */
export const fileStream = 'mq-files'

export interface FileWrite {
  /** The index of its record in the stream. */
  readonly index: number
  readonly at: number
  readonly bytes: Uint8Array
}

export interface StoredFile {
  /** A random number, so that a file never meets the blocks of another one. */
  readonly id: number
  readonly name: string
  sizeBytes: number
  /** The file's blocks have all bytes before this offset. */
  storedBytes: number
  /** Only zeros follow this offset. */
  writtenBytes: number
  writes: FileWrite[]
}

interface Contents {
  /** Says whether the queue is in these files, or in the nodes' folders. */
  chosen: { readonly isInUse: boolean }
  /** Adds or replaces a file whose blocks are durable. */
  added: Pick<StoredFile, 'id' | 'name' | 'sizeBytes' | 'storedBytes'>
  removed: { readonly name: string }
  written: { readonly id: number; readonly at: number; readonly bytes: Uint8Array }
  /** The file's blocks have all writes up to `index`. */
  merged: { readonly id: number; readonly index: number; readonly storedBytes: number }
}

export type FileCommand = {
  [Kind in keyof Contents]: { kind: Kind } & Contents[Kind]
}[keyof Contents]

/** A view would keep a whole batch or snapshot in memory. */
const copiedBytes: Field<Uint8Array> = {
  ...bytes,
  read: (reader) => Buffer.from(bytes.read(reader)),
}
const fileFields = { id: uint, name: text, sizeBytes: uint, storedBytes: uint }
/** Add new kinds only at the end. @format */
const contents: { readonly [Kind in keyof Contents]: Field<Contents[Kind]> } = {
  chosen: struct({ isInUse: flag }),
  added: struct(fileFields),
  removed: struct({ name: text }),
  written: struct({ id: uint, at: uint, bytes: copiedBytes }),
  merged: struct({ id: uint, index: uint, storedBytes: uint }),
}
const kinds = oneOf(Object.keys(contents) as (keyof Contents)[])
const currentFormat = 1
const snapshotFields = struct({
  format: formatVersion("the list of the queue's files", currentFormat),
  isInUse: flag,
  files: list(
    struct({
      ...fileFields,
      writtenBytes: uint,
      writes: list(struct<FileWrite>({ index: uint, at: uint, bytes: copiedBytes })),
    }),
  ),
})

export class FileMachine implements StateMachine<FileCommand, void> {
  /** Whether the queue is in the database. */
  isInUse = false
  /** By name. */
  readonly files = new Map<string, StoredFile>()
  /** The size of the recent writes of all files. */
  unmergedBytes = 0
  /** Called when a write has been applied. */
  onWrite: ((file: StoredFile, write: FileWrite) => void) | undefined
  readonly #filesById = new Map<number, StoredFile>()

  has(id: number): boolean {
    return this.#filesById.has(id)
  }

  encode(command: FileCommand, writer: ByteWriter): void {
    const content = contents[command.kind] as Field<object>
    kinds.write(writer, command.kind)
    content.write(writer, command)
  }

  decode(reader: ByteReader): FileCommand {
    const kind = kinds.read(reader)
    return { kind, ...contents[kind].read(reader) } as FileCommand
  }

  apply(command: FileCommand, index: number): void {
    if (command.kind === 'written') this.#write(command, index)
    else if (command.kind === 'merged') this.#forgetWrites(command)
    else if (command.kind === 'removed') this.#remove(command.name)
    else if (command.kind === 'chosen') this.isInUse = command.isInUse
    else {
      const { kind: _kind, ...file } = command
      this.#add({ ...file, writtenBytes: file.storedBytes, writes: [] })
    }
  }

  snapshot(): Uint8Array {
    const writer = new ByteWriter()
    const files = [...this.files.values()]
    snapshotFields.write(writer, { format: currentFormat, isInUse: this.isInUse, files })
    return writer.bytes()
  }

  restore(snapshot: Uint8Array): void {
    const { isInUse, files } = snapshotFields.read(new ByteReader(snapshot))
    for (const name of this.files.keys()) this.#remove(name)
    for (const file of files) this.#add({ ...file, writes: [...file.writes] })
    this.isInUse = isInUse
  }

  #write(command: Contents['written'], index: number): void {
    const file = this.#filesById.get(command.id)
    if (file === undefined) return
    const write = { index, at: command.at, bytes: command.bytes }
    file.writes.push(write)
    file.writtenBytes = Math.max(file.writtenBytes, write.at + write.bytes.length)
    file.sizeBytes = Math.max(file.sizeBytes, file.writtenBytes)
    this.unmergedBytes += write.bytes.length
    this.onWrite?.(file, write)
  }

  #forgetWrites({ id, index, storedBytes }: Contents['merged']): void {
    const file = this.#filesById.get(id)
    if (file === undefined) return
    const laterWrites = file.writes.filter((write) => write.index > index)
    this.unmergedBytes -= sizeOf(file.writes) - sizeOf(laterWrites)
    file.writes = laterWrites
    file.storedBytes = storedBytes
  }

  #add(file: StoredFile): void {
    this.#remove(file.name)
    this.files.set(file.name, file)
    this.#filesById.set(file.id, file)
    this.unmergedBytes += sizeOf(file.writes)
  }

  /** The file keeps its writes, for the readers that still have it open. */
  #remove(name: string): void {
    const file = this.files.get(name)
    if (file === undefined) return
    this.files.delete(name)
    this.#filesById.delete(file.id)
    this.unmergedBytes -= sizeOf(file.writes)
  }
}

function sizeOf(writes: readonly FileWrite[]): number {
  return writes.reduce((sum, write) => sum + write.bytes.length, 0)
}
