import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { listenFor } from '../../test/support/sidecar.ts'
import { Link } from './link.ts'

async function open(t: TestContext) {
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.on('error', () => {}))
  const link = Link.connect('127.0.0.1', await listenFor(t, server))
  const closes: (Error | undefined)[] = []
  link.handler = { ...link.handler, onClose: (error) => void closes.push(error) }
  t.after(() => (link.socket.unref(), link.destroy()))
  await Promise.all([once(link.socket, 'connect'), once(server, 'connection')])
  return { link, closes }
}

test('a link closes if it is reset in the turn in which it has ended its side', async (t) => {
  const { link, closes } = await open(t)
  link.end()
  link.flush()
  link.reset()
  await until(() => closes.length === 1)
})

test('a link cannot move once its socket has failed', async (t) => {
  const { link } = await open(t)
  assert.equal(link.canMove, true)
  link.socket.destroy(new Error('broken pipe'))
  assert.equal(link.canMove, false)
})

test('an exception in a flush closes only its own link', async (t) => {
  const [first, second] = [await open(t), await open(t)]
  t.mock.method(first.link.socket, 'write', () => assert.fail('a bug'))
  for (const { link } of [first, second]) link.writeLatin1('x')
  await until(() => first.closes.length === 1)
  assert.deepEqual([first.closes[0]?.message, second.link.writeCount], ['a bug', 1])
})
