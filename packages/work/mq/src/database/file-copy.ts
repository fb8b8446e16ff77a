/** Copies the queue's log out of a database for a backup, and into one for a restore. */
import { parseSegmentName, parseSnapshotName, unpack } from '@settee/journal/internal'
import type { JournalCut, JournalFile } from '@settee/journal/internal'
import { hasProblem, type Query, type Tables } from '@settee/journal/internal/tables'
import { ByteReader } from '@settee/wire/internal'
import { InSyncSetMachine, standaloneSet } from '../replication/in-sync-set-machine.ts'
import { blockSchema, insertBlocks, selectBlocks } from './block-table.ts'
import { maxBlocksPerCall, type Blocks, type BlockSource } from './blocks.ts'
import { FileMachine, fileStream } from './file-machine.ts'
import { FileReader } from './file-reader.ts'
import { NewFile } from './new-file.ts'

export interface Session {
  /** Has other connections than `query`. */
  readonly tables: Tables
  /** Runs in the transaction in which the journal is read or written. */
  readonly query: Query
}

export interface LogFile extends Pick<JournalFile, 'sizeBytes' | 'read'> {
  readonly name: string
}

/** Returns the state of the stream of files, and the index of its last record. */
export function replayFiles(cut: JournalCut): { machine: FileMachine; index: number } {
  const [machine, stream] = [new FileMachine(), cut.get(fileStream)]
  if (stream === undefined) return { machine, index: 0 }
  let { index } = stream
  if (index > 0) machine.restore(stream.snapshot)
  for (const pack of stream.packs)
    for (const record of unpack(pack))
      machine.apply(machine.decode(new ByteReader(record)), ++index)
  return { machine, index }
}

export function isLogFile(name: string): boolean {
  return (parseSegmentName(name) ?? parseSnapshotName(name)) !== undefined
}

/** If the table is missing, all blocks are lost. */
export async function openBlocks({ tables, query }: Session): Promise<BlockSource> {
  // Refuses a newer format.
  await tables.has(blockSchema, 'search')
  try {
    await tables.query('search', 'SELECT 1 FROM settee_mq_block WHERE 1 = 0')
  } catch (error) {
    if (!hasProblem(error, 'noTable')) throw error
    return { read: async () => new Map() }
  }
  return { read: (file, first, last) => selectBlocks(query, tables.cluster, file, first, last) }
}

/**
 * Returns the log as a crash at the instant of `cut` would leave it, ordered by name, or undefined
 * if the queue is in folders. Changes `cut`, so that it fits both stores.
 */
export async function extractLog(
  cut: JournalCut,
  session: Session,
): Promise<LogFile[] | undefined> {
  const { machine } = replayFiles(cut)
  cut.delete(fileStream)
  if (!machine.isInUse) return undefined
  const reader = new FileReader(await openBlocks(session))
  const names = [...machine.files.keys()].filter(isLogFile).toSorted()
  recordQueue(cut, names.length > 0)
  return names.map((name) => {
    const file = machine.files.get(name)!
    return { name, sizeBytes: file.sizeBytes, read: (into, at) => reader.read(file, into, at) }
  })
}

/** Replaces the blocks that an earlier cluster of this name has left, and lists the files in `cut`. */
export async function insertLog(
  cut: JournalCut,
  session: Session,
  files: AsyncIterable<{ readonly name: string; readonly pieces: readonly Uint8Array[] }>,
): Promise<void> {
  const machine = new FileMachine()
  await session.query('DELETE FROM settee_mq_block WHERE cluster = ?', [session.tables.cluster])
  for await (const { name, pieces } of files) {
    const [file, id] = [new NewFile(), machine.files.size + 1]
    for (const piece of pieces) file.write(piece, file.sizeBytes)
    await insertFile(session, id, file.toBlocks())
    const { sizeBytes, storedBytes } = file
    machine.apply({ kind: 'added', id, name, sizeBytes, storedBytes }, 0)
  }
  machine.apply({ kind: 'chosen', isInUse: true }, 0)
  cut.of(fileStream).onSnapshot(1, machine.snapshot())
  recordQueue(cut, true)
}

export async function insertFile(session: Session, id: number, blocks: Blocks): Promise<void> {
  for (const rest = [...blocks]; rest.length > 0;) {
    const some = new Map(rest.splice(0, maxBlocksPerCall))
    await insertBlocks(session.query, session.tables, id, 0, some)
  }
}

/** With this record, a node that lacks the files does not start an empty queue. */
function recordQueue(cut: JournalCut, exists: boolean): void {
  const machine = new InSyncSetMachine()
  machine.apply(standaloneSet)
  cut.delete('mq')
  if (exists) cut.of('mq').onSnapshot(1, machine.snapshot())
}
