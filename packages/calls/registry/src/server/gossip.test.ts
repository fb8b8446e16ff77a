import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import type { GossipOptions } from './gossip.ts'
import { comparisonTemplate, publisherTemplate } from '../protocol/templates.ts'
import { createRegistryServer } from './server.ts'
import { connectConsumer } from '../../test/support/consumer.ts'

test('a new node waits for its peer, and replaces a connection that has gone silent', async (t) => {
  const clock = createManualClock()
  const sockets: Socket[] = []
  const keep = (socket: Socket): Socket => (sockets.push(socket), socket.on('error', () => {}))
  const listener = createServer()
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => (listener.close(), sockets.forEach((socket) => socket.destroy())))
  const reachable = Promise.withResolvers<void>()
  const old = {
    id: 'old',
    address: 'old',
    isReachable: true,
    version: '',
    batch: 0,
    listeners: [],
    isHeard: true,
  }
  const young = { id: 'young', address: 'young' }
  // Only the new node can connect.
  const start = async (self: typeof young): Promise<number> => {
    const cluster: GossipOptions['cluster'] = {
      self,
      leader: old,
      peers: self === young ? [old] : [],
      onChange: () => () => {},
      serve(_channel, accept) {
        if (self === old) listener.on('connection', (socket) => accept(keep(socket), young))
      },
      connect: () =>
        reachable.promise.then(() =>
          keep(connect((listener.address() as AddressInfo).port, '127.0.0.1')),
        ),
    }
    const server = createRegistryServer({ port: 0, warmUpMs: 0, clock, cluster })
    await server.start()
    t.after(() => server.stop())
    return server.port
  }
  const provider = await connectConsumer(t, await start(old), 'other')
  const publish = (data: string): Promise<unknown> =>
    provider.ask(publisherTemplate, {
      dataId: 'shop',
      registId: data,
      version: 1,
      dataList: [{ data }],
    })
  await publish('a')
  const consumer = await connectConsumer(t, await start(young), 'shop')
  await consumer.ask(comparisonTemplate, { digest: 0 })
  assert.equal(consumer.pushes.length, 0)
  reachable.resolve()
  let push = await consumer.next()
  assert.deepEqual([push.urls, push.isPartial], [['a'], false])

  for (const socket of sockets) socket.pause()
  await publish('b')
  push.answer(true)
  await consumer.ask(comparisonTemplate, { digest: 0 })
  const closed = Promise.all(sockets.map((socket) => once(socket, 'close')))
  clock.advance(11_000)
  await closed
  clock.advance(1000)
  push = await consumer.next()
  assert.deepEqual(push.urls, ['a', 'b'])
})
