import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { on, once } from 'node:events'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createManualClock } from '@settee/kit'
import { createRegistryServer } from '../server/server.ts'
import { Catalog, readQuery } from './catalog.ts'
import { UdpPushes } from './udp-pushes.ts'

/** A subscriber that has asked once. Lists are given by their length. */
async function subscribe(t: TestContext) {
  const clock = createManualClock()
  const registry = createRegistryServer({ port: 0, warmUpMs: 0, pushPauseMs: 0, clock })
  await registry.start()
  const { directory } = registry
  const [ip, query] = ['127.0.0.1', readQuery({ serviceName: 'pay' })]
  const catalog = new Catalog(directory, clock)
  const describe = t.mock.fn(catalog.describe.bind(catalog))
  const pushes = new UdpPushes(directory, describe, ip, clock)
  const socket = createSocket('udp4').bind(0, ip)
  t.after(() => {
    pushes.stop()
    socket.close()
    return registry.stop()
  })
  await once(socket, 'listening')
  const messages = on(socket, 'message')
  const provider = directory.connect({ address: ip, protocol: 'Test' })
  const subscriber = { ip, port: socket.address().port, application: 'shop', query, hasList: true }
  const poll = async () =>
    (await pushes.subscribe(subscriber, () => catalog.read(query.service))).endpoints.length
  const advance = async (ms: number) => {
    await setImmediate()
    clock.advance(ms)
    await setImmediate()
  }
  const publish = (port: number) => {
    const urls = [`${ip}:${port}`]
    provider.publish({ service: query.service, id: `${port}`, application: 'pay', urls })
    return advance(0)
  }
  const receive = async () => {
    const [bytes, sender] = (await messages.next()).value!
    const { lastRefTime, data } = JSON.parse(bytes.toString())
    const ack = () => socket.send(JSON.stringify({ lastRefTime }), sender.port, sender.address)
    return { ack, length: JSON.parse(data).hosts.length }
  }
  await poll()
  return { poll, publish, advance, receive, countPushes: () => describe.mock.callCount() }
}

test('a push neither overtakes a response, nor brings an older list after it', async (t) => {
  const { poll, publish, advance, receive, countPushes } = await subscribe(t)
  await publish(1)
  await advance(400)
  await publish(2)
  assert.equal(await poll(), 2)
  await advance(499)
  assert.equal(countPushes(), 0)
  await advance(1)
  assert.equal((await receive()).length, 2)
})

for (const end of ['acknowledgement', 'timeout']) {
  test(`a response waits for the ${end} of a push`, async (t) => {
    const { poll, publish, advance, receive, countPushes } = await subscribe(t)
    await advance(500)
    await publish(1)
    const { ack } = await receive()
    await publish(2)
    const response = poll()
    assert.equal(await Promise.race([response, setImmediate('waiting')]), 'waiting')
    if (end === 'timeout') await advance(1000)
    else ack()
    assert.equal(await response, 2)
    assert.equal(countPushes(), 1)
  })
}
