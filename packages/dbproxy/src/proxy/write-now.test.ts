import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { writeNow } from './write-now.ts'

async function connectPair(): Promise<[Socket, Socket]> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
  server.close()
  return [near, far as Socket]
}

describe('writeNow', () => {
  it('keeps the order when the system takes only a part, and asks to wait', async () => {
    const [near, far] = await connectPair()
    const parts = [5, 32 * 2 ** 20, 7, 70_000].map((size) => randomBytes(size))
    const answers = parts.map((part) => writeNow(near, part))
    assert.deepEqual(answers, [true, false, false, false])
    near.end()
    assert.ok((await buffer(far)).equals(Buffer.concat(parts)))
  })

  it('does not pass what a cork holds', async () => {
    const [near, far] = await connectPair()
    near.cork()
    near.write('first ')
    writeNow(near, Buffer.from('second'))
    near.end()
    assert.equal(String(await buffer(far)), 'first second')
  })

  it('leaves an error to the socket', async () => {
    const [near, far] = await connectPair()
    const failed = once(near, 'error')
    far.resetAndDestroy()
    for (let count = 0; count < 3; count++) writeNow(near, Buffer.from('late'))
    assert.match(((await failed)[0] as { code: string }).code, /EPIPE|ECONNRESET/)
  })
})
