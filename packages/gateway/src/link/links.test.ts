import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { startLinkedSites } from '../testing/index.ts'

test('each side sends requests and opens data connections', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank } = await startLinkedSites(stack)
  for (const [from, to] of [
    [shop, bank],
    [bank, shop],
  ] as const) {
    to.gateway.links.handle('echo', async (body, { site }) =>
      Buffer.from(`${String(body)} ${site}`),
    )
    to.gateway.links.onDataConnection((socket) => {
      assert.ok(socket.isPaused())
      socket.write('first ')
      socket.pipe(socket)
    })
    const [link] = from.gateway.links.of(to.site.name)
    assert.equal(
      String(await link!.request('echo', Buffer.from('from'), 60_000)),
      `from ${from.site.name}`,
    )
    const socket = await link!.openDataConnection()
    assert.ok(socket.isPaused())
    socket.write('second')
    let text = ''
    socket.on('data', (chunk) => (text += String(chunk))).resume()
    while (text.length < 12) await once(socket, 'data')
    assert.equal(text, 'first second')
  }
})
