/** Nodes, clients and folders of release 0.2.0 work with today's key-value store. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { connectKv } from '@settee/raft/kv'
import { startProcess } from '@settee/test-support/process'
import { checkOut } from '../src/checkout.ts'
import { findMainPackage } from '../src/packages.ts'
import { environmentWith, eventually, runSettee } from '../src/processes.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'

const earlier = await checkOut('3092112f')
after(() => earlier.remove())

test('a store is upgraded node by node, and is then recovered under a client of 0.2.0', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(createTemporaryFolder()).path
  const [a, b, c] = [await freePort(), await freePort(), await freePort()]
  const url = `raft://a=127.0.0.1:${a},b=127.0.0.1:${b},c=127.0.0.1:${c}`
  const start = (root: string, line: string, storeUrl = url) => {
    const bin = join(findMainPackage(root), 'bin', 'settee.js')
    const args = [bin, 'kv', ...line.split(' '), `--kv.url=${storeUrl}`]
    return startProcess(stack, process.execPath, args, { env: environmentWith() })
  }
  const run = (root: string, line: string) =>
    runSettee(['kv', ...line.split(' '), `--kv.url=${url}`], { root })
  const flagsOf = (name: string, dir = name) => `--kv.name=${name} --data=${join(folder, dir)}`
  async function serve(root: string, flags: string, storeUrl = url) {
    const node = start(root, `serve ${flags} --kv.split-keys=m`, storeUrl)
    await node.waitFor(/is ready/)
    return node
  }

  const nodes = await Promise.all(['a', 'b', 'c'].map((name) => serve(earlier.path, flagsOf(name))))
  const kv = stack.use(await connectKv(url, { timeoutMs: 60_000, attemptTimeoutMs: 10_000 }))
  await kv.put('account', '100')
  const { position } = await kv.scan({})
  assert.deepEqual(position, { 0: 1, 1: 0 })
  await assert.rejects(run(rootDirectory, `backup ${folder}/backup`), /0\.2\.0 cannot serve/)

  // Each version leads in turn, for the clients of both.
  await nodes[0]!.kill('SIGTERM')
  nodes[0] = await serve(rootDirectory, flagsOf('a'))
  for (const to of 'ab') {
    await eventually(() => kv.transferLeadership({ to }))
    await run(earlier.path, `put zone ${to} --timeout=60s`)
    assert.equal(String((await kv.get('zone'))!.value), to)
    await kv.takeSnapshot()
  }
  assert.match((await kv.status()).storeId!, /^[\da-f]{16}$/)
  for await (const change of await kv.watch({}, { after: position })) {
    assert.equal(change.events[0]!.key, 'zone')
    break
  }

  // Another store of 0.2.0 states no id, and still gets no write at a member's address.
  await nodes[2]!.kill('SIGTERM')
  const stranger = await serve(earlier.path, flagsOf('c', 'other'), `raft://c=127.0.0.1:${c}`)
  const revision = await kv.put('zone', 'last')
  const watcher = start(earlier.path, 'watch --timeout=60s', `raft://127.0.0.1:${a}`)
  await watcher.waitFor(/watching/, 'stderr')
  // A client of 0.2.0 would move to the other store.
  watcher.child.kill('SIGSTOP')
  for (const node of nodes) await node.kill()
  await assert.rejects(kv.put('order', 'paid', { timeoutMs: 3000 }), /UNAVAILABLE|not answered/)
  await stranger.kill()

  // The survivor's folder was written only by 0.2.0.
  await run(rootDirectory, `backup ${folder}/backup --from-folder=${folder}/b`)
  await run(rootDirectory, `recover --yes ${flagsOf('b')}`)
  await serve(rootDirectory, flagsOf('b'))
  watcher.child.kill('SIGCONT')
  assert.match((await watcher.ended).stderr, /scan the keys again/)
  assert.match(await run(earlier.path, 'show account'), /100/)
  const stored = JSON.parse(await run(earlier.path, 'put zone new --json')) as { revision: number }
  assert.ok(stored.revision > revision + 10 ** 12)
  assert.equal(String((await kv.get('zone'))!.value), 'new')
})
