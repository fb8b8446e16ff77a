/** Limits and rare cases; the simulation covers the rest. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, messageOf, processLogger, silentMeter } from '@settee/kit'
import { away, instantEngine, pass, Tables } from '../../../test/support/core/tables.ts'
import { CheckpointTurns } from '../../core/checkpoint-turns.ts'
import { SharedJournal, type SharedJournalOptions } from './shared-journal.ts'

const mebibyte = 2 ** 20

async function open(tables: Tables, options: Partial<SharedJournalOptions> = {}) {
  const [clock, failing, exchanged] = [createManualClock(), new Set<string>(), [] as string[]]
  const logLine = (what: unknown): void => void exchanged.push(messageOf(what))
  const journal = new SharedJournal({
    id: 'me',
    secret: '',
    leaseMs: 1000,
    acceptedLoss: 0,
    checkpointBytes: Infinity,
    watermark: undefined,
    clock,
    log: { ...processLogger, info: logLine, warn: logLine },
    openEngine: async () =>
      instantEngine(tables, (name) => {
        if (failing.has(name)) throw away('no space')
      }),
    defer: queueMicrotask,
    isBehind: () => false,
    onLeaseView() {},
    onLead() {},
    onEnded: logLine,
    ...options,
  })
  const stream = journal.journal('tx')
  const machine = { source: { module: '', create: '' }, snapshot: () => Uint8Array.of(1) }
  await journal.start()
  await stream.open({ machine, onSnapshot() {}, onRecord() {}, onDurable() {}, onFailed: logLine })
  await journal.join('')
  return { clock, failing, said: exchanged, journal, stream }
}

it('a database that grants the lease but refuses batches is logged once, and callers are refused', async () => {
  const { clock, failing, said: exchanged, stream } = await open(new Tables())
  failing.add('append')
  stream.append(Uint8Array.of(1))
  await pass(clock, 500)
  stream.append(Uint8Array.of(2))
  await pass(clock, 500)
  assert.throws(() => stream.append(Uint8Array.of(3)), { code: 'SETTEE_JOURNAL_BUSY' })
  failing.clear()
  await pass(clock, 40)
  assert.deepEqual(exchanged, ['no space; retrying', 'the journal is available again'])
  assert.equal(stream.durableIndex, 2)
})

it('if batches cannot be written, only the first stream that closes waits for a lease period', async () => {
  const { clock, failing, journal, stream } = await open(new Tables())
  failing.add('append')
  stream.append(Uint8Array.of(1))
  const closed: string[] = []
  const closeAll = async (): Promise<void> => {
    for (const name of ['tx', 'config', 'scheduler']) {
      await journal.journal(name).close()
      closed.push(name)
    }
  }
  void closeAll()
  await pass(clock, 980)
  assert.deepEqual(closed, [])
  await pass(clock, 20)
  assert.ok(journal.isCurrent)
  assert.deepEqual(closed, ['tx', 'config', 'scheduler'])
})

it('each stream that closes waits for its records while the database writes them', async () => {
  const { journal, stream } = await open(new Tables())
  for (const index of [1, 2]) {
    stream.append(Uint8Array.of(index))
    await journal.drain()
    assert.equal(stream.durableIndex, index)
  }
})

it('a node detects the loss of the last batch that it confirmed before its restart', async () => {
  const tables = new Tables().write(2, { leader: 'former' })
  const watermark = { open: () => ({ ...tables.batch(2)!, history: 0 }), write() {}, close() {} }
  const { clock, said: exchanged } = await open(tables, { watermark })
  tables.batches = tables.batches.slice(0, 2)
  await pass(clock, 40)
  assert.match(exchanged.join(), /had confirmed batch 2, and now ends at 1/)
})

it('records, batches and the queue have limits, and a stop writes everything', async () => {
  const tables = new Tables()
  const { journal, stream } = await open(tables)
  const append = (mebibytes: number) => stream.append(new Uint8Array(mebibytes * mebibyte))
  assert.throws(() => append(9), { code: 'SETTEE_JOURNAL_RECORD_TOO_LARGE' })
  for (const size of [0.5, 0.25, 0.5, 8, 7]) append(size)
  assert.throws(() => append(0), { code: 'SETTEE_JOURNAL_BUSY' })
  await journal.stop()
  assert.deepEqual([tables.readLease(0).last, stream.durableIndex], [4, 5])
  assert.throws(() => append(0), { code: 'SETTEE_JOURNAL_NOT_LEADER' })
})

it('a checkpoint that fails in the worker is retried every 10 s, the fourth time in the main thread', async () => {
  const tables = new Tables()
  const buildInWorker = () => Promise.reject(new Error('no memory'))
  const {
    clock,
    said: exchanged,
    journal,
    stream,
  } = await open(tables, { checkpointBytes: 1, buildInWorker })
  for (const failureCount of [1, 1, 2, 2, 3, 3, 3]) {
    assert.equal(tables.lease.checkpoint, '')
    clock.advance(5000)
    stream.append(Uint8Array.of(1))
    await pass(clock, 200)
    assert.equal(exchanged.length, failureCount)
  }
  assert.match(tables.lease.checkpoint, /"index":7/)
  assert.equal(journal.checkpoints.failure, undefined)
})

for (const call of ['writePart', 'dropBatches']) {
  it(`a failed ${call} is repeated while the journal is idle, and only then reported`, async () => {
    const tables = new Tables()
    const { clock, failing, journal, stream } = await open(tables, { checkpointBytes: 1000 })
    failing.add(call)
    for (let round = 0; round < 2; round++) {
      stream.append(new Uint8Array(1000))
      await pass(clock, 500)
    }
    assert.equal(journal.checkpoints.failure, undefined)
    await pass(clock, 11_000)
    assert.equal(journal.checkpoints.failure, 'no space')
    failing.clear()
    await pass(clock, 11_000)
    assert.equal(journal.checkpoints.failure, undefined)
    assert.ok(call === 'writePart' ? tables.lease.checkpoint : tables.readLease(0).first)
  })
}

it('a batch that is not written shows in the age of the oldest flush', async () => {
  const { clock, failing, journal, stream } = await open(new Tables())
  let readSeconds!: () => number
  journal.measure({ ...silentMeter, gauge: (_name, _options, read) => void (readSeconds = read) })
  failing.add('append')
  stream.append(Uint8Array.of(1))
  await pass(clock, 3000)
  assert.equal(readSeconds(), 3)
  failing.clear()
  await pass(clock, 100)
  assert.equal(readSeconds(), 0)
})

it('nothing is written beside the journal until the leader has noticed a new server', async () => {
  let hasChanged = false
  const openEngine = async () => ({
    ...instantEngine(new Tables()),
    hasServerChanged: () => hasChanged,
  })
  const { journal } = await open(new Tables(), { openEngine })
  assert.deepEqual(journal.fence, { leader: 'me', epoch: 1, last: 0, problem: undefined })
  hasChanged = true
  assert.equal(journal.fence.problem, 'its server has changed')
})

it('the lease is renewed while a batch waits for a connection, and the batch takes later records', async () => {
  const tables = new Tables()
  const connection = { isFree: false, onReady() {} }
  const reserve = (onReady: () => void) => Object.assign(connection, { onReady }).isFree
  const openEngine = async () => ({ ...instantEngine(tables), reserve })
  const { clock, journal, stream } = await open(tables, { openEngine })
  stream.append(Uint8Array.of(1))
  await pass(clock, 5000)
  stream.append(Uint8Array.of(2))
  assert.deepEqual([journal.isCurrent, stream.durableIndex], [true, 0])
  connection.isFree = true
  connection.onReady()
  await pass(clock, 0)
  assert.deepEqual([journal.batch, stream.durableIndex], [1, 2])
})

it('the checkpoints of a node take turns, also in idle journals and after a failure', async () => {
  const clock = createManualClock()
  const threads: PromiseWithResolvers<[]>[] = []
  const buildInWorker = () => threads[threads.push(Promise.withResolvers()) - 1]!.promise
  const options = {
    clock,
    buildInWorker,
    checkpointBytes: 1,
    checkpointTurns: new CheckpointTurns(),
  }
  const all = [new Tables(), new Tables(), new Tables()]
  for (const tables of all) (await open(tables, options)).stream.append(Uint8Array.of(1))
  for (const turn of [0, 1, 2]) {
    await pass(clock, 2000)
    assert.equal(threads.length, turn + 1)
    if (turn === 1) threads[turn]!.reject(new Error('no memory'))
    else threads[turn]!.resolve([])
  }
  await pass(clock, 400)
  assert.deepEqual(
    all.map((tables) => tables.readLease(0).checkpoint !== ''),
    [true, false, true],
  )
})
