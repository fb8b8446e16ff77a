import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createPort, type AddressInfo, type Server } from 'node:net'
import { test, type TestContext } from 'node:test'
import { createManualClock, systemRandom } from '@settee/kit'
import { Dialer } from '@settee/wire/internal'
import { createApp } from './app.ts'
import { chooseNode, type NodeReport } from './choose-node.ts'

test('a node that serves is kept; otherwise the leader is chosen, or else any node that answers', async () => {
  const cases: [roles: string, current: number | undefined, chosen: number][] = [
    ['hangs leader', undefined, 1],
    ['hangs dead leader', 0, 2],
    ['follower leader', undefined, 1],
    ['leader follower', 1, 1],
    ['waiting leader', 0, 1],
    ['follower follower', undefined, 0],
    ['dead lone lone', undefined, 1],
    ['dead waiting', 0, 1],
  ]
  for (const [text, current, chosen] of cases) {
    const roles = text.split(' ')
    const reportAt = (url: string) => {
      const role = roles[+url]
      return {
        url,
        listeners: [],
        ...(role !== 'lone' && { node: { id: url, role, silent: [] } }),
      } as NodeReport
    }
    const before = current === undefined ? undefined : reportAt(String(current))
    const report = await chooseNode(Object.keys(roles), before, async (url) => {
      if (roles[+url] === 'dead') throw new Error('refused')
      return roles[+url] === 'hangs' ? new Promise(() => {}) : reportAt(url)
    })
    assert.equal(+report.url, chosen, text)
  }
})

async function open(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** A fake node that reports a configurable role, and never closes a connection to its listener. */
async function openNode(t: TestContext, role: string) {
  const address = await open(
    t,
    createPort((socket) => socket.on('error', () => {}).resume()),
  )
  const node = { id: address, role, silent: [] as string[] }
  const server = createServer((_request, response) => {
    if (node.role !== 'hangs')
      response.end(JSON.stringify({ node, listeners: [{ name: 'tx', address }] }))
  })
  const url = `http://${await open(t, server)}`
  t.after(() => server.closeAllConnections())
  return { node, address, url }
}

/**
 * A client whose clock is frozen, so that no backoff ends. Returns a function that waits for its
 * next connection.
 */
async function dial(t: TestContext, url: string): Promise<() => Promise<string>> {
  const clock = createManualClock()
  const app = await createApp({ name: 'shop' }).start({ argv: [`--url=${url}`], clock })
  const events = new EventEmitter()
  const dialer = new Dialer({
    host: '',
    port: 0,
    find: app.context.controlPlane.addressOf('tx'),
    clock,
    random: systemRandom,
    connectTimeoutMs: 0,
    frameLength: () => 1,
    open() {
      events.emit('open')
      return { onFrame() {}, onClose() {} }
    },
  })
  t.after(() => app.stop().then(() => dialer.close()))
  dialer.start()
  await once(events, 'open')
  return () => once(events, 'open').then(() => dialer.address)
}

test('a client leaves a leader that hangs for the next one, without backoff', async (t) => {
  const [first, second] = [await openNode(t, 'leader'), await openNode(t, 'hangs')]
  const next = await dial(t, `${first.url},${second.url}`)
  first.node.role = 'hangs'
  second.node.role = 'leader'
  assert.equal(await next(), second.address)
})

test('behind one address, a client reconnects when any node stops answering', async (t) => {
  const { node, url, address } = await openNode(t, 'follower')
  const next = await dial(t, url)
  node.silent.push('another')
  assert.equal(await next(), address)
})
