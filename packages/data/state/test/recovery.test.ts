/** Lost connections and restarts of the control plane's store. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createManualClock } from '@settee/kit'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { locks, sequences, stateStore } from '../src/index.ts'
import { startManualStore, startStore } from './support/control-plane.ts'
import { createBackendAt } from './support/backend.ts'

const create = (key: string) => [{ kind: 'set', key, value: Buffer.of(1), etag: null }] as const

/** A relay that closes the connection in place of each response for which a condition holds. */
async function startLossyRelay(t: TestContext, address: string) {
  let shouldCut = (): boolean => false
  const relay = await startRelay(t, address, {
    filterResponse: (bytes, { client }) => (shouldCut() ? void client.destroy() : bytes),
  })
  return { ...relay, cutIf: (condition: () => boolean) => void (shouldCut = condition) }
}

test('a change whose response was lost is repeated, and applied once', async (t) => {
  const { controlPlane, startApp } = await startStore(t)
  const relay = await startLossyRelay(t, listenerAddressOf(controlPlane, 'state'))
  await using backend = createBackendAt(await startApp('shop'), relay.address)
  await backend.read(['key'])
  async function loseResponse<Result>(change: () => Promise<Result>): Promise<Result> {
    let responseCount = 0
    relay.cutIf(() => responseCount++ === 0)
    const result = await change()
    assert.ok(responseCount > 1)
    return result
  }
  const [etag] = await loseResponse(() => backend.write(create('key')))
  assert.equal((await backend.read(['key']))[0]?.etag, etag)
  assert.equal(await loseResponse(() => backend.reserve('id', 1, 0n)), 1n)
  assert.ok(await loseResponse(() => backend.acquire('lock', 'me', 600_000)))
  assert.equal(await loseResponse(() => backend.release('lock', 'me')), 'released')
})

test('without a response, a sent write has an unknown outcome and an unsent one has failed', async (t) => {
  const { controlPlane, ctx, clock } = await startManualStore(t)
  const relay = await startLossyRelay(t, listenerAddressOf(controlPlane, 'state'))
  await using backend = createBackendAt(ctx, relay.address, 1000)
  await backend.read(['key'])
  relay.cutIf(() => true)
  async function codeOf(call: Promise<unknown>): Promise<string> {
    let code = ''
    call.catch((error) => (code = error.code))
    return until(() => code, { onPoll: () => clock.advance(200) })
  }
  const store = stateStore(ctx, { keyPrefix: '' })
  const sent = backend.write([{ kind: 'set', key: 'sent', value: Buffer.from('1') }])
  await until(() => store.get('sent'))
  assert.equal(await codeOf(sent), 'SETTEE_STATE_OUTCOME_UNKNOWN')
  assert.equal(await codeOf(backend.write(create('unsent'))), 'SETTEE_STATE_UNAVAILABLE')
  assert.equal(await codeOf(backend.read(['sent'])), 'SETTEE_STATE_UNAVAILABLE')
  assert.equal(await store.get('unsent'), undefined)
})

test('after a restart with a later wall clock, values have expired and leases have not', async (t) => {
  const dir = createTemporaryFolder(t)
  const argv = ['--data', dir]
  const before = await startManualStore(t, argv)
  const etag = await stateStore(before.ctx).set('kept', 1)
  await stateStore(before.ctx).set('expiring', 1, { ttlMs: 1000 })
  before.clock.advance(300)
  const lease = await locks(before.ctx).tryAcquire('lock', { leaseMs: 500 })
  await sequences(before.ctx).next('id', { blockSize: 10 })
  await before.controlPlane.stop()

  const clock = createManualClock(before.clock.now() + 3_600_000)
  const after = await startStore(t, argv, clock)
  const ctx = await after.startApp('shop')
  const entries = await stateStore(ctx).getMany(['kept', 'expiring'])
  assert.deepEqual(entries, [{ value: 1, etag, expiresAtMs: undefined }, undefined])
  assert.equal(await sequences(ctx).next('id'), 11n)
  clock.advance(499)
  assert.equal(await locks(ctx).tryAcquire('lock'), undefined)
  clock.advance(1)
  assert.ok((await locks(ctx).tryAcquire('lock'))!.token > lease!.token)
  await after.controlPlane.stop()
})

test('a folder opens without the module until the first change is stored', async (t) => {
  const dir = createTemporaryFolder(t)
  const argv = ['--data', dir]
  const startWithoutModule = async () => (await startControlPlane(t, [], { argv })).stop()
  const unused = await startManualStore(t, argv)
  await stateStore(unused.ctx).get('key')
  unused.clock.advance(60_000)
  await unused.controlPlane.stop()
  await startWithoutModule()
  const used = await startManualStore(t, argv)
  await stateStore(used.ctx).set('key', 1)
  await used.controlPlane.stop()
  await assert.rejects(startWithoutModule(), { code: 'SETTEE_BOOT_FORGOTTEN_STATE' })
})

test('a client without the token reads nothing', async (t) => {
  const token = '--token=the-token-of-this-test'
  const { controlPlane, startApp } = await startStore(t, [token])
  await stateStore(await startApp('shop', [token])).set('key', 1)
  await using stranger = createBackendAt(
    await startApp('shop'),
    listenerAddressOf(controlPlane, 'state'),
    100,
  )
  await assert.rejects(stranger.read(['shop||key']), { code: 'SETTEE_STATE_UNAVAILABLE' })
})
