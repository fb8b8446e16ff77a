import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createApp, http } from '@settee/boot/internal'
import { startControlPlane, withDefaultFlags } from './control-plane.ts'
import { createTemporaryFolder } from './folder.ts'
import { onCleanUp } from './owner.ts'
import { forkNode, startProcess } from './process.ts'
import { connectTo, startRelay } from './relay.ts'

async function startEcho(t: TestContext): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => {}).pipe(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  return (server.address() as AddressInfo).port
}

async function ask(port: number, text: string): Promise<string> {
  const socket = connectTo(port)
  socket.write(text)
  const [bytes] = await once(socket, 'data')
  socket.destroy()
  return String(bytes)
}

test('a test cleans up after its own hooks, in reverse order, and removes its folder', async (t) => {
  const events: string[] = []
  let folder = ''
  await t.test('the owner', (owner) => {
    folder = createTemporaryFolder(owner)
    writeFileSync(join(folder, 'file'), '')
    onCleanUp(owner, () => events.push(`first, with folder: ${existsSync(folder)}`))
    onCleanUp(owner, () => events.push('second'))
    owner.after(() => events.push('hook'))
  })
  assert.deepEqual(events, ['hook', 'second', 'first, with folder: true'])
  assert.equal(existsSync(folder), false)
})

test('control planes take free ports, and stop with their owner', async () => {
  await using stack = new AsyncDisposableStack()
  const start = () => startControlPlane(stack, createApp({ name: 'a' }).use(http({ port: 7091 })))
  const [first, second] = [await start(), await start()]
  assert.notEqual(first.url, second.url)
  assert.throws(() => first.addressOf('tx'), /no listener is named "tx"/)
  await stack.disposeAsync()
  await assert.rejects(once(connectTo(first.url), 'connect'), { code: 'ECONNREFUSED' })
})

test('a control plane of modules takes settings, which a flag replaces', async (t) => {
  const [data, other] = [createTemporaryFolder(t), createTemporaryFolder(t)]
  const first = await startControlPlane(t, [], { settings: { data } })
  const second = await startControlPlane(t, [], { settings: { data }, argv: ['--data', other] })
  assert.deepEqual([first.dataDir, second.dataDir], [data, other])
  assert.throws(() => first.url, /no listener is named "http"/)
})

test('a given flag replaces its default, in both spellings', () => {
  const flags = withDefaultFlags(['--a=0', '--b=0', '--c=0'], ['--a=1', '--b', '2'])
  assert.deepEqual(flags, ['--c=0', '--a=1', '--b', '2'])
})

test('a wait for output ends with the process, and reports what it has printed', async (t) => {
  const shell = startProcess(t, 'sh', ['-c', 'echo ready; echo broken >&2; exit 3'])
  assert.equal(await shell.waitFor(/ready\n/), 'ready\n')
  await assert.rejects(shell.waitFor(/never/), /ended with 3 before \/never\/.*broken/s)
  assert.deepEqual(await shell.ended, { code: 3, stdout: 'ready\n', stderr: 'broken\n' })
})

test('a child sends messages, and is killed with its owner', async () => {
  await using stack = new AsyncDisposableStack()
  const node = forkNode(stack, ['--eval', 'process.on("message", () => {}).send("up")'])
  assert.equal(await node.nextMessage(), 'up')
  await stack.disposeAsync()
  assert.equal(node.child.signalCode, 'SIGKILL')
  await assert.rejects(node.nextMessage(), /ended with SIGKILL/)
})

test('a relay filters each direction', async (t) => {
  const relay = await startRelay(t, await startEcho(t), {
    filterRequest: (bytes) => Buffer.from(`<${String(bytes)}`),
    filterResponse: (bytes) => Buffer.from(`${String(bytes)}>`),
  })
  assert.equal(await ask(relay.port, 'a'), '<a>')
})

test('a connection that a relay has silenced stays open, and forwards nothing more', async (t) => {
  const relay = await startRelay(t, await startEcho(t))
  const silenced = connectTo(relay.port).resume()
  silenced.write('lost')
  await relay.silence()
  relay.restore()
  silenced.write('also lost')
  assert.equal(await ask(relay.port, 'new'), 'new')
  assert.equal(silenced.readyState, 'open')
  relay.cut()
  await once(silenced, 'close')
  assert.equal(silenced.bytesRead, 0)
})

test('a relay resets a connection at the chosen bytes', async (t) => {
  const relay = await startRelay(t, await startEcho(t))
  relay.cutWhen((bytes) => bytes.includes('commit'), 'resetAndDestroy')
  assert.equal(await ask(relay.port, 'begin'), 'begin')
  await assert.rejects(ask(relay.port, 'commit'), { code: 'ECONNRESET' })
})
