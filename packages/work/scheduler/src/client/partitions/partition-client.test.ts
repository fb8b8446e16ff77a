import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createManualClock, createSeededRandom, Secret, type Logger } from '@settee/kit/internal'
import { Admission } from '@settee/wire/internal'
import type { Routes } from '../../protocol/partitions.ts'
import { createClientListener } from '../../server/listener.ts'
import { PartitionClient } from './partition-client.ts'

/** Counts the attempts to connect. None of them times out, because that would need real time. */
class CountingAdmission extends Admission {
  count = 0

  override connect(...args: Parameters<Admission['connect']>): ReturnType<Admission['connect']> {
    const socket = super.connect(...args)
    this.count++
    return Object.assign(socket, { setTimeout: () => socket })
  }
}

it('a port that closes each connection is tried with pauses, and not after it has left the routes', async (t) => {
  let loss = Promise.withResolvers<void>()
  const log: Logger = {
    debug() {},
    info() {},
    warn: () => loss.resolve(),
    error() {},
    component: () => log,
  }
  const token = new Secret('')
  const listener = createClientListener(
    { clock: createManualClock(), log, token, allowRemote: false },
    { name: 'partition', host: '127.0.0.1', port: 0 },
    (_worker, connection) => {
      setImmediate(() => connection.close())
      return { answerer: {}, leave() {} }
    },
  )
  await listener.start()
  t.after(() => listener.stop())

  const [clock, admission] = [createManualClock(), new CountingAdmission()]
  const address = Object.assign(async () => listener.address, { admission })
  const options = { address, client: 'ann', token, timeoutMs: 60_000, clock, log }
  let routes = Promise.withResolvers<Routes>()
  const client = new PartitionClient(
    { ...options, random: createSeededRandom(1) },
    () => (routes = Promise.withResolvers()).promise,
  )
  t.after(() => client.close())
  const setRoute = (leader: string): void => {
    const map = { count: 2, lastEarlyToken: 0, slots: [], spread: [] }
    routes.resolve({ stamp: leader, ...map, addresses: ['', leader] })
  }
  const countAfterLoss = async (): Promise<number> => {
    await loss.promise
    loss = Promise.withResolvers()
    await nextTurn()
    return admission.count
  }

  setRoute(listener.address)
  assert.equal(await countAfterLoss(), 1)
  clock.advance(100)
  assert.equal(await countAfterLoss(), 2)
  setRoute('')
  await nextTurn()
  clock.advance(60_000)
  await nextTurn()
  assert.deepEqual([admission.count, clock.pendingCount], [2, 0])
})
