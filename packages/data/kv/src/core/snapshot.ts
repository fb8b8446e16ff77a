/** The snapshot of a range: the version, a header, and six sections of counted records. */
import { refuseNewerVersion } from '@settee/kit/internal'
import { badFormat } from '../errors.ts'
import {
  inputOf,
  list,
  long,
  optional,
  Output,
  struct,
  text,
  uint,
  type Field,
} from '../protocol/fields.ts'
import {
  configField,
  itemField,
  replyField,
  type RangeConfig,
  type Reply,
} from '../protocol/messages.ts'
import { Sessions, type Session } from './sessions.ts'
import { sizeOfSequence, Store, type Lease, type Lock, type Sequence } from './store.ts'

export interface RangeState {
  readonly config: RangeConfig | undefined
  readonly store: Store
  readonly sessions: Sessions
}

/** Version 2 has the floor after the version. Only a recovered or restored store writes it. */
const formatVersion = 2
const chunkBytes = 256 * 1024

const headerField = struct({
  config: optional(configField),
  revision: uint,
  oldestRevision: uint,
  lastToken: uint,
  clockMs: uint,
})
const leaseField = struct<Lease>({
  key: text,
  ttlMs: uint,
  deadlineMs: uint,
  lock: text,
  owner: text,
})
const lockField = struct<Lock>({ key: text, token: uint, leases: list(text) })
const sequenceField = struct<Sequence>({ key: text, last: long })
const sessionField = struct<
  Omit<Session, 'results'> & { serials: readonly number[]; replies: readonly Reply[] }
>({
  id: uint,
  nonce: uint,
  lastIndex: uint,
  firstPending: uint,
  serials: list(uint),
  replies: list(replyField),
})

/** Copies the references now, and encodes the records as the chunks are read. */
export function captureSnapshot({ config, store, sessions }: RangeState): Iterable<Uint8Array> {
  const output = new Output()
  uint.write(output, store.floor === 0 ? 1 : formatVersion)
  if (store.floor > 0) uint.write(output, store.floor)
  const { revision, lastToken, clockMs, history } = store
  const { oldestRevision } = history
  headerField.write(output, { config, revision, oldestRevision, lastToken, clockMs })
  const sessionRecords = [...sessions.all.values()].map((session) => {
    const { id, nonce, lastIndex, firstPending, results } = session
    const [serials, replies] = [[...results.keys()], [...results.values()]]
    return { id, nonce, lastIndex, firstPending, serials, replies }
  })
  return encodeSections(output, [
    [itemField, store.items.capture()],
    [leaseField, store.leases.capture()],
    [lockField, store.locks.capture()],
    [sequenceField, store.sequences.capture()],
    [itemField, [history.listAfter(0)]],
    [sessionField, [sessionRecords]],
  ])
}

function* encodeSections(
  output: Output,
  sections: readonly [Field<unknown>, readonly (readonly unknown[])[]][],
): Generator<Uint8Array> {
  for (const [field, blocks] of sections) {
    const count = blocks.reduce((sum, block) => sum + block.length, 0)
    uint.write(output, count)
    for (const block of blocks) {
      for (const record of block) {
        field.write(output, record)
        if (output.length >= chunkBytes) yield output.take()
      }
    }
  }
  yield output.take()
}

/** Throws what `decodeSnapshot` would, and keeps no record in memory. */
export function checkSnapshot(bytes: Uint8Array): void {
  readSnapshot(bytes, false)
}

export function decodeSnapshot(bytes: Uint8Array): RangeState {
  return readSnapshot(bytes, true)
}

function readSnapshot(bytes: Uint8Array, keepsRecords: boolean): RangeState {
  const input = inputOf(bytes)
  const version = uint.read(input)
  refuseNewerVersion('the snapshot of a key range', version, formatVersion, badFormat)
  const floor = version < 2 ? 0 : uint.read(input)
  const { config, revision, oldestRevision, lastToken, clockMs } = headerField.read(input)
  const store = Object.assign(new Store(), { floor, revision, lastToken, clockMs })
  const sessions = new Sessions()
  store.history.oldestRevision = oldestRevision
  function readSection<Value>(field: Field<Value>, add: (value: Value) => void): void {
    for (let left = uint.read(input); left > 0; left--) {
      const value = field.read(input)
      if (keepsRecords) add(value)
    }
  }
  readSection(itemField, (item) => store.addItem(item))
  // Literals, arrays of the exact length and shared strings keep the state as small as it was.
  readSection(leaseField, ({ key, ttlMs, deadlineMs, lock, owner }) =>
    store.addLease({ key, ttlMs, deadlineMs, lock, owner }),
  )
  readSection(lockField, ({ key, token, leases }) => {
    const ids = leases.map((id) => store.leases.get(id)?.key ?? id)
    store.locks.set({ key: store.leases.get(ids[0] ?? '')?.lock ?? key, token, leases: ids })
  })
  readSection(sequenceField, (sequence) => {
    store.sequences.set(sequence)
    store.sizeBytes += sizeOfSequence(sequence.key)
  })
  readSection(itemField, (event) => store.history.add(event))
  readSection(sessionField, ({ serials, replies, ...session }) => {
    sessions.add({ ...session, results: new Map(serials.map((id, at) => [id, replies[at]!])) })
  })
  if (input.offset < input.end) throw badFormat('the snapshot of a key range has trailing bytes')
  return { config, store, sessions }
}
