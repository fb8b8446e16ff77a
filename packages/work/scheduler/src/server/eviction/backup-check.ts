/** Compares the scheduler's stream in a backup with the rows in that backup. */
import { unpack, type JournalCut } from '@settee/journal/internal'
import type { StoredRow } from '@settee/journal/internal/tables'
import { crc32c, includesSorted } from '@settee/kit/internal'
import { list, struct } from '@settee/kit/internal/fields'
import { ByteReader } from '@settee/wire/internal'
import { isEndedKind } from '../../core/blocks/block.ts'
import { head } from '../../core/eviction/head.ts'
import { listFiringsWithRows } from '../../core/eviction/snapshot.ts'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import type { Block, Job, State } from '../../core/state.ts'
import { createMachine } from '../machine.ts'
import { decodeRow, part, type HeadRow } from './row-format.ts'

export interface RowCheck {
  /** The number of firings, open or ended, that refer to rows. */
  readonly evictedCount: number
  /** The number of open firings with a missing or damaged row. */
  readonly lostCount: number
  /** Names the first few of them. */
  readonly examples: readonly string[]
  /** With partitions: the id of this journal, and the ids in its layout. */
  readonly journalId: string | undefined
  readonly journalIds: readonly string[] | undefined
}

interface OpenFiring {
  readonly id: number
  readonly job: Job
}

const maxExamples = 5
/** The beginning of a head row. */
const headAndParts = struct<Omit<HeadRow, 'rest'>>({ head, parts: list(part) })

/**
 * @param cut is emptied, to free its memory.
 * @param rows the intact rows, by rising key.
 */
export async function checkRows(
  cut: JournalCut,
  rows: AsyncIterable<StoredRow>,
): Promise<RowCheck> {
  const state = replay(cut)
  cut.clear()
  const lostBlocks = new Set(state.blocks.byWrite.values().filter(({ kind }) => !isEndedKind(kind)))
  const completeIds = await listCompleteIds(state, rows, lostBlocks)
  const examples: string[] = []
  let lostCount = 0
  for (const { id, job } of listOpenWithRows(state)) {
    if (includesSorted(completeIds, id)) continue
    if (lostCount++ < maxExamples) examples.push(`firing ${id} of "${job.name}"`)
  }
  for (const { job, firstId, count } of lostBlocks) {
    if (examples.length < maxExamples) examples.push(`firing ${firstId} of "${job.name}"`)
    lostCount += count
  }
  const evictedCount =
    state.stubs.size + state.blocks.openCount + [...listFiringsWithRows(state)].length
  const { journalId, layout } = state.partition ?? {}
  return { evictedCount, lostCount, examples, journalId, journalIds: layout?.journalIds }
}

/** Returns the id of each partition's journal, or undefined without partitions. */
export function readJournalIds(cut: JournalCut): readonly string[] | undefined {
  return replay(cut).partition?.layout.journalIds
}

function replay(cut: JournalCut): State {
  const machine = createMachine()
  const stream = cut.get('job')
  if (stream === undefined) return machine.state
  if (stream.index > 0) machine.restore(stream.snapshot)
  let { index } = stream
  for (const pack of stream.packs)
    for (const record of unpack(pack))
      machine.apply(machine.decode(new ByteReader(record)), ++index)
  return machine.state
}

/**
 * Returns the rising ids of the open firings whose head row and parts are all among `rows`, and removes
 * the blocks whose rows are among them from `blocks`.
 */
async function listCompleteIds(
  state: State,
  rows: AsyncIterable<StoredRow>,
  blocks: Set<Block>,
): Promise<number[]> {
  const jobs = new Map(state.stubs.tables.keys().map((job) => [job.id, job]))
  const ids: number[] = []
  let [id, writes] = [-1, new Set<number>()]
  let parts: readonly RowRef[] | undefined
  for await (const { owner, part: jobId, writeId, bytes } of rows) {
    const block = jobId === 0 ? state.blocks.byWrite.get(writeId) : undefined
    if (block && block.checksum === crc32c(bytes, 0, bytes.length)) blocks.delete(block)
    if (owner !== id) [id, writes, parts] = [owner, new Set(), undefined]
    writes.add(writeId)
    const job = jobs.get(jobId)
    const ref = (job && state.stubs.get(job, id)) ?? state.firings.get(id)?.history?.rows
    if (ref?.write === writeId) parts = decodeRow(headAndParts, bytes, ref)?.parts
    if (parts?.every(({ write }) => writes.has(write)) && ids.at(-1) !== id) ids.push(id)
  }
  return ids
}

function* listOpenWithRows({ stubs, firings }: State): Generator<OpenFiring> {
  for (const { job, pages } of stubs.tables.values())
    for (const page of pages) for (let i = 0; i < page.length; i++) yield { id: page.idAt(i), job }
  for (const firing of firings.values()) if (firing.history?.rows !== undefined) yield firing
}
