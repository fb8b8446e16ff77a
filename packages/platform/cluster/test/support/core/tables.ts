/**
 * Implements the statements of `sql-engine.ts` on tables in memory. A {@link Connection} decides
 * when they run.
 */
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import type { ManualClock } from '@settee/kit'
import { clusterError } from '../../../src/errors.ts'
import type { Batch, Engine, Fence, LeaseView, SnapshotKey } from '../../../src/core/engine.ts'
import { nextBatch } from '../../../src/core/reading.ts'

type Lease = Omit<LeaseView, 'first' | 'last' | 'sum'>

const vacant = { leader: '', address: '' }
const maxReadBatches = 5

export class Tables {
  lease: Lease = {
    ...vacant,
    epoch: 0,
    beat: 0,
    acknowledged: 0,
    checkpoint: '',
    history: 0,
    loss: '',
  }
  /** In the order of their numbers. */
  batches: readonly Batch[] = [{ number: 0, sum: 0, bytes: new Uint8Array() }]
  parts: readonly (SnapshotKey & { readonly part: number; readonly bytes: Uint8Array })[] = []

  /** Changes the tables as another node would. */
  write(count: number, lease: Partial<Lease> = {}): this {
    for (let i = 0; i < count; i++) {
      this.batches = [...this.batches, nextBatch(this.batches.at(-1)!, Uint8Array.of(1))]
    }
    this.lease = { ...this.lease, ...lease }
    return this
  }

  batch(number: number): Batch | undefined {
    return this.batches.findLast((one) => one.number === number)
  }

  part({ stream, number, epoch }: SnapshotKey, part: number): Uint8Array | undefined {
    return this.parts.find(
      (one) =>
        one.stream === stream && one.number === number && one.epoch === epoch && one.part === part,
    )?.bytes
  }

  holds({ epoch, leader }: Fence): boolean {
    return this.lease.epoch === epoch && this.lease.leader === leader
  }

  readLease(number: number): LeaseView {
    const [first, last] = [this.batches[0]?.number ?? 0, this.batches.at(-1)?.number ?? 0]
    return { first, last, sum: this.batch(number)?.sum, ...this.lease }
  }
}

export interface Write {
  readonly name: keyof Engine
  readonly locksLease?: boolean
  /** Set for an append. */
  readonly batch?: Batch
  /** Whether it finds a row to write. */
  matches(tables: Tables): boolean
  /** Whether the statement fails with a duplicate key. */
  collides?(tables: Tables): boolean
  apply(tables: Tables): unknown
}

export interface Connection {
  read<Result>(name: keyof Engine, select: (tables: Tables) => Result): Promise<Result>
  write(write: Write): Promise<boolean>
  close(): void
}

export function away(why: string): Error {
  return clusterError('SETTEE_CLUSTER_ENGINE_AWAY', why)
}

export function engineOver(connection: Connection): Engine {
  const update = (
    name: keyof Engine,
    matches: Write['matches'],
    set: (lease: Lease) => Partial<Lease>,
  ) =>
    connection.write({
      name,
      locksLease: true,
      matches,
      apply: (to) => (to.lease = { ...to.lease, ...set(to.lease) }),
    })
  return {
    ...rowsOver(connection),
    prepare: () => connection.read('prepare', () => 'secret'),
    readLease: (number) => connection.read('readLease', (tables) => tables.readLease(number)),
    claim: (seen, leader, address) =>
      update(
        'claim',
        (tables) => tables.holds(seen) && tables.lease.beat === seen.beat,
        ({ epoch }) => ({ epoch: epoch + 1, leader, address }),
      ),
    beat: (fence, acknowledged, checkpoint) =>
      update(
        'beat',
        (tables) => tables.holds(fence) && tables.batch(acknowledged) !== undefined,
        ({ beat }) => ({ beat: beat + 1, acknowledged, checkpoint }),
      ),
    setAddress: (seen, address) =>
      update(
        'setAddress',
        (tables) => tables.holds(seen) && tables.lease.address === seen.address,
        () => ({ address }),
      ),
    async resign(fence) {
      await update(
        'resign',
        (tables) => tables.holds(fence),
        ({ epoch }) => ({ ...vacant, epoch: epoch + 1 }),
      )
    },
    async reportLoss(history, loss) {
      await update(
        'reportLoss',
        ({ lease }) => lease.history === history && lease.loss === '',
        ({ epoch }) => ({ ...vacant, epoch: epoch + 1, loss }),
      )
    },
    async acceptLoss(history) {
      await update(
        'acceptLoss',
        ({ lease }) => lease.history === history && lease.loss !== '',
        ({ epoch }) => ({ epoch: epoch + 1_000_000, history: history + 1, loss: '' }),
      )
    },
    close: () => connection.close(),
  }
}

function rowsOver(connection: Connection) {
  return {
    read: (after, last) =>
      connection.read('read', ({ batches }) =>
        batches.filter(({ number }) => number > after && number <= last).slice(0, maxReadBatches),
      ),
    append: (fence, batch) =>
      connection.write({
        name: 'append',
        locksLease: true,
        batch,
        matches: (tables) => tables.holds(fence) && tables.batch(batch.number - 1) !== undefined,
        collides: (tables) => tables.batch(batch.number) !== undefined,
        apply: (to) => (to.batches = [...to.batches, batch]),
      }),
    readPart: (key, part) => connection.read('readPart', (tables) => tables.part(key, part)),
    async writePart(key, part, bytes) {
      await connection.write({
        name: 'writePart',
        matches: () => true,
        collides: (tables) => tables.part(key, part) !== undefined,
        apply: (to) => (to.parts = [...to.parts, { ...key, part, bytes }]),
      })
    },
    async dropSnapshots({ stream, number }) {
      const stays = (one: SnapshotKey) => one.stream !== stream || one.number >= number
      await connection.write({
        name: 'dropSnapshots',
        matches: ({ parts }) => !parts.every(stays),
        apply: (to) => (to.parts = to.parts.filter(stays)),
      })
    },
    async dropBatches(before) {
      const stays = ({ number }: Batch) => number >= before
      await connection.write({
        name: 'dropBatches',
        matches: ({ batches }) => !batches.every(stays),
        apply: (to) => (to.batches = to.batches.filter(stays)),
      })
    },
  } satisfies Partial<Engine>
}

/**
 * An engine that responds immediately.
 * @param before is called before each engine call, and may make it fail.
 */
export function instantEngine(
  tables: Tables,
  before?: (name: keyof Engine, write?: Write) => unknown,
): Engine {
  let callCount = 0
  const note: typeof before = (name, write) => {
    assert.ok(++callCount < 5000, 'the engine is called without end')
    before?.(name, write)
  }
  return engineOver({
    async read(name, select) {
      note(name)
      return select(tables)
    },
    async write(write) {
      note(write.name, write)
      if (!write.matches(tables)) return false
      if (write.collides?.(tables)) throw away('duplicate key')
      write.apply(tables)
      return true
    },
    close() {},
  })
}

/** Moves the clock in steps of 20 ms, after each of which an instant engine has answered. */
export async function pass(clock: ManualClock, durationMs: number): Promise<void> {
  await setImmediate()
  for (let passedMs = 0; passedMs < durationMs; passedMs += 20) {
    clock.advance(20)
    await setImmediate()
  }
}
