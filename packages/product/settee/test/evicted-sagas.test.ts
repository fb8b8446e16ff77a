/** The client of sagas, on sagas that have left memory. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createApp, defineSaga, orchestrate, sagaEvent, sagas } from '../src/index.ts'
import { evicting, untilEvicted } from './support/evicted-work.ts'

test('evicted sagas are listed, read, started again, signalled and cancelled', async () => {
  await using held = new AsyncDisposableStack()
  const undone: string[] = []
  const approved = sagaEvent<string>('approved')
  const payout = defineSaga<string>('payout')
    .step('echo', { run: ({ input }) => input, compensate: ({ echo }) => void undone.push(echo!) })
    .waitFor('approval', approved)
  const plane = await startControlPlane(held, createControlPlane(), { settings: evicting })
  const argv = [`--url=${listenerAddressOf(plane)}`, '--log.level=error', '--observe.traces=false']
  const app = await createApp({ name: 'bank' }).use(orchestrate(payout)).start({ argv })
  held.defer(() => app.stop())
  const { start, signal, cancel, status, list, result } = sagas(app.context)
  for (const id of 'abc') await start(payout, `é ${id}`, { id })
  await untilEvicted(plane, 3)

  const { items } = await list(payout, { awaitedEvent: approved })
  assert.deepEqual(
    items.map(({ id, steps }) => `${id} ${steps?.join()}`),
    ['a approval', 'b approval', 'c approval'],
  )
  assert.equal((await status(payout, 'a', { waitMs: 0 })).status, 'running')
  await untilEvicted(plane, 3)
  assert.equal((await start(payout, 'é a', { id: 'a' })).isDuplicate, true)
  await signal(payout, 'b', approved, 'yes')
  assert.equal((await result(payout, 'b')).echo, 'é b')
  await cancel(payout, 'c', { reason: 'withdrawn' })
  await assert.rejects(result(payout, 'c'))
  assert.deepEqual(undone, ['é c'])
})
