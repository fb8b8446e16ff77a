import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { startManualStore } from '../test/support/control-plane.ts'
import { locks, sequences, type HeldLock, type Locks } from './index.ts'

const lost = { code: 'SETTEE_STATE_LOCK_LOST' }

/** Holds the lock until `finish` is called. */
async function hold(all: Locks, leaseMs: number) {
  const started = Promise.withResolvers<HeldLock>()
  const finished = Promise.withResolvers<string>()
  const work = (lock: HeldLock) => (started.resolve(lock), finished.promise)
  const result = all.withLock('job', work, { leaseMs })
  return { ...(await started.promise), result, finish: () => finished.resolve('done') }
}

test('only the owner renews and releases, a lease ends on time, and tokens increase', async (t) => {
  const { ctx, clock } = await startManualStore(t)
  const all = locks(ctx)
  const first = await all.tryAcquire('job', { owner: 'a', leaseMs: 100 })
  assert.equal(await all.tryAcquire('job', { owner: 'a' }), undefined)
  assert.equal(await all.renew('job', 'b'), 'other-owner')
  assert.equal(await all.release('job', 'b'), 'other-owner')
  await assert.rejects(all.release('job', undefined as never), { code: 'SETTEE_STATE_BAD_OPTION' })
  clock.advance(99)
  assert.equal(await all.renew('job', 'a', 100), 'renewed')
  clock.advance(99)
  assert.equal(await all.tryAcquire('job'), undefined)
  clock.advance(1)
  assert.equal(await all.renew('job', 'a'), 'not-locked')
  const second = await all.tryAcquire('job')
  assert.ok(second!.token > first!.token)
  assert.equal(await all.release('job', second!.owner), 'released')
})

test('a wait ends with the lease, at its time limit, or with its signal', async (t) => {
  const { ctx, clock } = await startManualStore(t)
  const all = locks(ctx)
  const { token } = (await all.tryAcquire('job', { leaseMs: 300 }))!
  await assert.rejects(all.acquire('job', { waitMs: 0 }), { code: 'SETTEE_STATE_LOCK_TIMEOUT' })
  const controller = new AbortController()
  const aborted = all.acquire('job', { signal: controller.signal })
  await all.renew('other', 'nobody')
  controller.abort(new Error('enough'))
  await assert.rejects(aborted, /enough/)
  const outcomes: unknown[] = []
  all.acquire('job', { waitMs: 100 }).catch(({ code }) => outcomes.push(code))
  void all.acquire('job').then((lease) => outcomes.push(lease.token > token))
  while (outcomes.length < 2) {
    clock.advance(50)
    await all.renew('other', 'nobody')
  }
  assert.deepEqual(outcomes, ['SETTEE_STATE_LOCK_TIMEOUT', true])
})

test('when the polling waiter gives up, the next one polls for the lock of another process', async (t) => {
  const { ctx, clock, startApp } = await startManualStore(t)
  const [all, other] = [locks(ctx), locks(await startApp('shop'))]
  await other.tryAcquire('job', { owner: 'other' })
  const controller = new AbortController()
  const first = all.acquire('job', { signal: controller.signal })
  const second = all.acquire('job').then(() => 'acquired')
  await all.renew('other', 'nobody')
  await all.renew('other', 'nobody')
  controller.abort()
  await assert.rejects(first, { name: 'AbortError' })
  await all.renew('other', 'nobody')
  await other.release('job', 'other')
  clock.advance(250)
  assert.equal(await second, 'acquired')
})

test('withLock runs its callers one at a time, and releases after an error', async (t) => {
  const all = locks((await startManualStore(t)).ctx)
  const events: string[] = []
  const work = async () => {
    events.push('start')
    await all.renew('other', 'nobody')
    events.push('end')
    throw new Error('failed')
  }
  await Promise.all([1, 2, 3].map(() => assert.rejects(all.withLock('job', work), /failed/)))
  assert.equal(events.join(' '), 'start end start end start end')
})

test('withLock renews its lease for as long as the function runs', async (t) => {
  const { ctx, clock } = await startManualStore(t)
  const all = locks(ctx)
  const { signal, finish, result } = await hold(all, 300)
  for (let step = 0; step < 10; step++) {
    clock.advance(100)
    assert.equal(await all.tryAcquire('job'), undefined)
  }
  assert.equal(signal.aborted, false)
  finish()
  assert.equal(await result, 'done')
})

test('without a confirmed renewal, the signal aborts before the lease ends', async (t) => {
  const { ctx, clock } = await startManualStore(t)
  const { signal, finish, result } = await hold(locks(ctx), 1000)
  // No response can arrive while the clock advances.
  clock.advance(899)
  assert.equal(signal.aborted, false)
  clock.advance(1)
  assert.equal(signal.reason.code, lost.code)
  clock.advance(100)
  finish()
  await assert.rejects(result, lost)
})

test('withLock does not fail when its lease is nearly over when the answer arrives', async (t) => {
  const { ctx, clock } = await startManualStore(t)
  const all = locks(ctx)
  await all.renew('other', 'nobody')
  const result = all.withLock('job', ({ signal }) => signal.aborted, { leaseMs: 1000 })
  clock.advance(950)
  assert.equal(await result, false)
})

test('a wait continues through an outage, and reports it at its time limit', async (t) => {
  const { ctx, clock, controlPlane } = await startManualStore(t)
  const all = locks(ctx)
  await all.tryAcquire('job', { leaseMs: 600_000 })
  const startMs = clock.monotonic()
  let code: string | undefined
  all.acquire('job', { waitMs: 100_000 }).catch((error) => (code = error.code))
  await all.renew('other', 'nobody')
  await all.renew('other', 'nobody')
  await controlPlane.stop()
  await until(() => (clock.advance(1000), code), { intervalMs: 1 })
  assert.match(code!, /^SETTEE_STATE_(UNAVAILABLE|OUTCOME_UNKNOWN)$/)
  assert.ok(clock.monotonic() - startMs >= 100_000)
})

test('an operator releases a lock by its token, which is logged and aborts its holder', async (t) => {
  const { ctx, clock, call } = await startManualStore(t)
  const { token, signal, finish, result } = await hold(locks(ctx), 300)
  const [row] = (await call('state/locks?application=shop')).body.locks
  assert.deepEqual([row.name, row.fencingToken, row.remainingMs], ['job', String(token), 300])
  const release = () => call('state/locks/release', { fencingToken: row.fencingToken })
  assert.equal((await release()).status, 200)
  assert.ok(await locks(ctx).tryAcquire('job'))
  assert.equal((await release()).status, 404)
  clock.advance(100)
  await once(signal, 'abort')
  finish()
  await assert.rejects(result, lost)
  await until(async () =>
    JSON.stringify((await call('system/changes')).body).includes('released the lock \\"job\\"'),
  )
})

test('an application may hold a quarter of the locks', async (t) => {
  const { ctx } = await startManualStore(t, ['--state.max-locks=4'])
  const all = locks(ctx)
  await all.tryAcquire('a', { owner: 'me' })
  await assert.rejects(all.tryAcquire('b'), { code: 'SETTEE_STATE_FULL' })
  assert.ok(await locks(ctx, { keyPrefix: 'other' }).tryAcquire('b'))
  await all.release('a', 'me')
  assert.ok(await all.tryAcquire('b'))
})

test('an operator lists the sequences, and the overview says whether the store is in use', async (t) => {
  const { ctx, call } = await startManualStore(t)
  const isUnused = async () => (await call('system/overview')).body.unusedModules.includes('state')
  assert.equal(await isUnused(), true)
  await sequences(ctx).next('invoice')
  await sequences(ctx, { keyPrefix: 'other' }).next('ticket')
  assert.equal(await isUnused(), false)
  const invoice = { application: 'shop', name: 'invoice', last: '1' }
  assert.deepEqual((await call('state/sequences?limit=1')).body, { sequences: [invoice], total: 2 })
  const { body } = await call('state/sequences?application=other')
  assert.deepEqual([body.total, body.sequences[0].name], [1, 'ticket'])
})

test('a filter by name finds locks and sequences that the limit of a list omits', async (t) => {
  const { ctx, call } = await startManualStore(t)
  for (const name of ['first', 'a/%2F-1', 'a/%2F-2']) {
    await locks(ctx).tryAcquire(name)
    await sequences(ctx).next(name)
  }
  for (const list of ['locks', 'sequences']) {
    const find = async (text: string) =>
      (await call(`state/${list}?limit=1&text=${encodeURIComponent(text)}`)).body
    const found = await find('/%2F')
    assert.deepEqual([found.total, found[list].length, found[list][0].name], [2, 1, 'a/%2F-1'])
    // The application's prefix is not part of the name.
    assert.equal((await find('shop')).total, 0)
  }
})
