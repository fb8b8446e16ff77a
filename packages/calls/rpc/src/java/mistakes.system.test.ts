/** What a caller of a Java service is told about a wrong address, version or argument. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createTcpServer, type AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { processLogger } from '@settee/kit'
import { createClient, createServer } from '../../test/cluster.ts'
import { defineContract } from '../index.ts'
import { java, javaMethod } from './index.ts'

const methods = {
  addInts: javaMethod({ name: 'add', parameters: [java.int, java.int], returns: java.int }),
}
const contract = defineContract('a.Sum', methods, { version: '2.0', uniqueId: 'blue' })

async function startProvider(t: TestContext): Promise<string> {
  const server = createServer(t)
  server.serve(contract, { addInts: ([one, other]) => one + other })
  await server.start()
  return server.address
}

test('a provider names the versions and groups that it serves', async (t) => {
  const address = await startProvider(t)
  for (const scheme of ['bolt', 'dubbo', 'tri']) {
    const addresses = [`${scheme}://${address}`]
    const sum = createClient(t).client(defineContract('a.Sum', methods), { addresses })
    await assert.rejects(sum.addInts([1, 2]), { message: /serves "a\.Sum:2\.0:blue"/ }, scheme)
  }
})

test("the URL of a Dubbo provider works as it is, but not with another service's contract", async (t) => {
  const address = await startProvider(t)
  const rpc = createClient(t)
  for (const scheme of ['dubbo', 'tri']) {
    const addresses = [`${scheme}://${address}/a.Sum?version=2.0&group=blue&methods=add`]
    assert.equal(await rpc.client(contract, { addresses }).addInts([1, 2]), 3)
    for (const [options, message] of [
      [{}, /has the version "2\.0"/],
      [{ version: '2.0' }, /has the group "blue".* uniqueId/],
    ] as const) {
      const other = defineContract('a.Sum', methods, options)
      assert.throws(() => rpc.client(other, { addresses }), { message })
    }
  }
})

test('an unknown scheme still means Bolt, and is logged', async (t) => {
  const log = processLogger.component('test')
  const warn = t.mock.method(log, 'warn', () => {})
  const addresses = [`triple://${await startProvider(t)}`]
  assert.equal(await createClient(t, { log }).client(contract, { addresses }).addInts([1, 2]), 3)
  assert.match(warn.mock.calls[0]!.arguments[0] as string, /"triple:.*" has an unknown scheme/)
})

test('a port that never answers in the protocol of the address is reported as such', async (t) => {
  const server = createTcpServer((socket) => void socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const rpc = createClient(t)
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const calls = ['bolt', 'dubbo', 'tri'].map((scheme) => {
    const sum = rpc.client(contract, { addresses: [`${scheme}://${address}`] })
    const message = new RegExp(`has not answered in the protocol ${scheme}://`)
    return assert.rejects(sum.addInts([1, 2], { timeoutMs: 200 }), { message })
  })
  await Promise.all(calls)
})

test('so is a port that closes the connection of a Dubbo caller', async (t) => {
  const server = createTcpServer(
    (socket) =>
      void socket
        .on('error', () => {})
        .resume()
        .end(),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const addresses = [`dubbo://127.0.0.1:${(server.address() as AddressInfo).port}`]
  const sum = createClient(t, { connectWaitMs: 200 }).client(contract, { addresses })
  await assert.rejects(sum.addInts([1, 2]), { message: /check the port and the scheme/ })
})

test('arguments that are passed as in Java are refused with the right form', async (t) => {
  const sum = createClient(t).client(contract, { addresses: [await startProvider(t)] })
  for (const second of ['2', 2]) {
    const call = async () => sum.addInts(1 as never, second as never)
    await assert.rejects(call, { message: /as one (array|value)/ })
  }
})

test('over Triple, an error names the argument that does not fit', async (t) => {
  const sum = createClient(t).client(contract, { addresses: [`tri://${await startProvider(t)}`] })
  await assert.rejects(sum.addInts([1, 0.5]), { message: /request\[1\] is 0\.5/ })
})
