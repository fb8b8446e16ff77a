/** A command that gets the URL of a MySQL server asks for TLS if the URL does. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { startNode } from '@settee/test-support/process'

const tlsCapability = 0x800
const bin = join(import.meta.dirname, '../bin/settee.js')
const folder = createTemporaryFolder(untilExit)

const rules = join(folder, 'rules.json')
const orders = { key: 'id', type: 'integer', range: [{ shard: 'a' }] }
writeFileSync(rules, JSON.stringify({ name: 'shop', shards: ['a'], tables: { orders } }))

/** The first packet of a MySQL server that has all capabilities, TLS among them. */
function encodeGreeting(): Buffer {
  const body = Buffer.concat([
    Buffer.from('\n8.4.0\0\x01\0\0\0abcdefgh\0', 'latin1'),
    Buffer.from([0xff, 0xff, 45, 2, 0, 0x0f, 0, 21]),
    Buffer.alloc(10),
    Buffer.from('ijklmnopqrst\0mysql_native_password\0'),
  ])
  return Buffer.concat([Buffer.from([body.length, 0, 0, 0]), body])
}

async function listen(t: TestContext, onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => onSocket(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  return (server.address() as AddressInfo).port
}

const commands: Readonly<Record<string, (url: string) => readonly string[]>> = {
  dbproxy: (url) => ['--rules', rules, `--shards=a=${url}`, '--dbproxy.port=0', '--http.port=0'],
  'tx check': (url) => [url],
  'tx check --tables': (url) => [url],
  'job import': (url) => [url, '--time-zone', 'UTC'],
}

for (const [words, argumentsFor] of Object.entries(commands)) {
  test(`settee ${words} does not log in without TLS`, async (t) => {
    const response = Promise.withResolvers<Buffer>()
    const port = await listen(t, (socket) => {
      socket.once('data', response.resolve).write(encodeGreeting())
    })
    const url = `mysql://shop:secret@127.0.0.1:${port}/shop?ssl-mode=REQUIRED`
    const env = {
      ...process.env,
      SETTEE_URL: `http://127.0.0.1:${await listen(t, (socket) => socket.destroy())}`,
      ...(words === 'dbproxy' && { SETTEE_DBPROXY_USERS: 'app=password' }),
    }
    const command = startNode(t, [bin, ...words.split(' '), ...argumentsFor(url)], { env })
    void command.ended.then(() => response.reject(new Error(command.output)))
    assert.equal((await response.promise).readUInt32LE(4) & tlsCapability, tlsCapability)
  })
}
