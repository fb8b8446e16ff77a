/** The state machine that the scheduler's journal replicates. */
import type { InternalStateMachine } from '@settee/journal/internal'
import { sizeRange } from '@settee/kit/internal'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { applyRecord } from '../core/apply.ts'
import { journalRecord, type JournalRecord } from '../core/commands.ts'
import { stubBytes } from '../core/eviction/stub-page.ts'
import { keptIdBytes } from '../core/kept-ids.ts'
import { countPackedKeys } from '../core/limits.ts'
import { readSnapshot, writeSnapshot } from '../core/snapshot.ts'
import { State } from '../core/state.ts'

export interface Machine extends InternalStateMachine<JournalRecord, readonly number[]> {
  readonly state: State
}

const packedFiringBytes = 4
const minEvictedWithoutThread = 10_000
const maxItemsWithoutThread = { usual: 20_000, mostlyEvicted: 50_000 }
const maxBytesWithoutThread = 48 * 2 ** 20

/**
 * A snapshot of such a state mostly copies bytes, which blocks the event loop only briefly. A thread
 * would replay the whole journal, and need memory for two more copies of the state.
 */
function hasFewItems(state: State): boolean {
  const { stubs, blocks, firings, jobs, ended, sizeBytes, histories } = state
  const isMostlyEvicted = stubs.size + blocks.openCount >= minEvictedWithoutThread
  const maxBytes = maxBytesWithoutThread + stubs.size * stubBytes
  if (sizeBytes + blocks.outcomeBytes + (histories?.sizeBytes ?? 0) > maxBytes) return false
  const endedCount = ended.values().reduce((sum, { length }) => sum + length, 0)
  return (
    firings.size + jobs.size + endedCount + blocks.outcomes.size + countPackedKeys(state) <=
    maxItemsWithoutThread[isMostlyEvicted ? 'mostlyEvicted' : 'usual']
  )
}

export function createMachine(rememberedCalls?: number): Machine {
  const state = new State(rememberedCalls)
  const source = { module: import.meta.url, create: 'createMachine', options: rememberedCalls }
  // A writer that grows would hold the stubs twice. Memory that it does not use stays untouched.
  const countRowBytes = (): number =>
    state.stubs.size * stubBytes +
    state.blocks.openCount * packedFiringBytes +
    state.keptIds.countAt(0) * keptIdBytes
  const estimateBytes = (): number => Math.min(4096 + 3 * countRowBytes(), 2 ** 30)
  const machine: Machine = {
    state,
    minSnapshotIntervalBytes: () => 2 * countRowBytes(),
    encode: (one, writer) => journalRecord.write(writer, one),
    decode: (reader) => journalRecord.read(reader),
    apply: (one) => applyRecord(state, one),
    snapshot() {
      const writer = new ByteWriter(estimateBytes(), sizeRange.max)
      writeSnapshot(writer, state)
      return writer.bytes()
    },
    restore: (bytes) =>
      readSnapshot(
        new ByteReader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)),
        state,
      ),
  }
  const get = () => (hasFewItems(state) ? undefined : source)
  return Object.defineProperty(machine, 'source', { get, enumerable: true })
}
