import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createManualClock } from '@settee/kit'
import { workKinds, type WorkKind } from '../../core/connection-shares.ts'
import { DatabaseFailure, type Problem } from './failure.ts'
import { SessionPool, type Pooled, type PoolSession } from './session-pool.ts'

function createPool(maxConnections: number) {
  const clock = createManualClock()
  const server = {
    open: new Set<PoolSession>(),
    limit: Infinity,
    isSilent: false,
    logins: 0,
    problem: 'noConnections' as Problem,
  }
  const pool = new SessionPool<PoolSession>({
    clock,
    maxConnections,
    async connect() {
      server.logins++
      if (server.isSilent) await new Promise(() => {})
      if (server.open.size >= server.limit) throw new DatabaseFailure(server.problem, 'refused')
      const session = { isClosed: false, destroy: () => void server.open.delete(session) }
      server.open.add(session)
      return session
    },
  })
  const ask = async (kind: WorkKind, mustBeOpen = false) => {
    const result = {
      pooled: undefined as Pooled<PoolSession> | undefined,
      problem: '',
      release: () => pool.release(result.pooled!, false),
    }
    pool.request({
      kind,
      mustBeOpen,
      profile: 'journal',
      waitMs: 10_000,
      onGranted: (pooled) => (result.pooled = pooled),
      onRefused: ({ problem }) => (result.problem = problem),
    })
    await setImmediate()
    return result
  }
  return { clock, server, pool, ask }
}

for (const limit of [4, 5, 12, 40]) {
  test(`with ${limit} connections, a lease gets one however much other work hangs`, async () => {
    const { server, ask } = createPool(limit)
    for (let round = 0; round < limit; round++)
      for (const kind of workKinds) if (kind !== 'lease') await ask(kind)
    assert.equal(server.open.size, limit - 1)
    assert.ok((await ask('lease')).pooled)
    assert.equal((await ask('lease')).pooled, undefined)
    assert.equal(server.open.size, limit)
  })
}

test('renewals that never pause leave a connection to the batches', async () => {
  const { ask } = createPool(4)
  const [first] = [await ask('lease'), await ask('lease')]
  const [third, append] = [await ask('lease'), await ask('log')]
  first.release()
  assert.deepEqual([Boolean(third.pooled), Boolean(append.pooled)], [false, true])
})

test('one kind of slow work does not use up the tables’ share, and the kinds take turns', async () => {
  const { ask } = createPool(4)
  await ask('copy')
  const [first, second, write] = [await ask('archive'), await ask('archive'), await ask('write')]
  first.release()
  assert.deepEqual([Boolean(second.pooled), Boolean(write.pooled)], [false, true])
})

test('a request takes a connection that becomes free while its login hangs', async () => {
  const { server, ask } = createPool(12)
  const append = await ask('log')
  server.isSilent = true
  const beat = await ask('lease')
  append.release()
  assert.ok(beat.pooled)
})

test('a server that refuses connections makes the pool divide its own, until it accepts again', async () => {
  const { clock, server, pool, ask } = createPool(12)
  for (const one of [await ask('lease'), await ask('log'), await ask('log')]) one.release()
  server.limit = 3
  const write = await ask('write')
  assert.ok(write.pooled)
  const read = await ask('read')
  assert.equal(read.pooled, undefined)
  assert.ok((await ask('lease')).pooled)
  assert.equal(server.logins, 4)
  server.limit = Infinity
  clock.advance(2000)
  pool.maintain()
  await setImmediate()
  assert.ok(read.pooled)
})

test('the last connection serves only the journals, whose two kinds take turns', async () => {
  const { server, ask } = createPool(12)
  server.limit = 1
  const first = await ask('lease')
  assert.equal((await ask('archive')).problem, 'noConnections')
  const [second, append] = [await ask('lease'), await ask('log')]
  first.release()
  assert.deepEqual([Boolean(second.pooled), Boolean(append.pooled)], [false, true])
  append.release()
  assert.ok(second.pooled)
})

test('without any connection, requests fail with the login, which is repeated after a pause', async () => {
  const { clock, server, ask } = createPool(12)
  server.limit = 0
  assert.equal((await ask('lease')).problem, 'noConnections')
  assert.equal((await ask('lease', true)).problem, 'away')
  server.limit = Infinity
  const beat = await ask('lease')
  assert.equal(server.logins, 1)
  clock.advance(100)
  await setImmediate()
  assert.ok(beat.pooled)
})

test('a wrong password is tried ever more rarely', async () => {
  const { clock, server, ask } = createPool(12)
  Object.assign(server, { limit: 0, problem: 'denied' })
  for (let step = 0; step < 600; step++) {
    await ask('lease')
    clock.advance(100)
  }
  assert.equal(server.logins, 10)
})

test('a wait has a limit, and idle, lost and unneeded connections are closed', async () => {
  const { clock, server, pool, ask } = createPool(4)
  const [copy, second] = [await ask('copy'), await ask('copy')]
  clock.advance(10_000)
  assert.equal(second.problem, 'busy')
  copy.release()
  clock.advance(60_001)
  const beat = await ask('lease')
  pool.maintain()
  assert.equal(server.open.size, 1)
  beat.release()
  Object.assign(beat.pooled!.session, { isClosed: true })
  const next = await ask('lease')
  assert.notEqual(next.pooled, beat.pooled)
  pool.close()
  assert.equal(server.open.size, 1)
  next.release()
  assert.equal(server.open.size, 0)
})
