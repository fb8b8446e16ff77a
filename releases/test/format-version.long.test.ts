/** Going back to the last release, raising the format version, and refusing older processes. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { startNode } from '@settee/test-support/process'
import { checkOut } from '../src/checkout.ts'
import { anyPorts, createApi, eventually, runSettee, startControlPlane } from '../src/processes.ts'
import { readLastRelease, readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'
import { createRaftUrl, Nodes } from '../src/rolling/nodes.ts'

const last = await checkOut(readLastRelease().commit)
const older = await checkOut(readReleaseCommits().get('0.3.0')!)
after(() => [last, older].forEach((checkout) => checkout.remove()))

const advice = /of Settee 0\.3\.0 or earlier, .*; upgrade through 0\.4\.0/

async function readVersion(url: string): Promise<number> {
  return (await createApi(url)<{ version: number }>('GET /format/version')).version
}

function startServer(root: string, data: string, ...flags: string[]) {
  const args = ['server', `--data=${data}`, '--mq.min-free=64MiB', ...anyPorts, ...flags]
  return startControlPlane(args, { root })
}

test('a server can go back with all its messages, until the format version rises by itself', async () => {
  using folder = createTemporaryFolder()
  for (const [i, root] of [last.path, rootDirectory, last.path, rootDirectory].entries()) {
    await using server = await startServer(root, folder.path)
    await runSettee(['mq', 'send', 'orders', `order-${i}`, '--by=ada', `--url=${server.url}`])
    const messages = JSON.stringify(await createApi(server.url)('GET /mq/topics/orders/messages'))
    assert.equal(new Set(messages.match(/order-\d/g)).size, i + 1)
    if (root === rootDirectory) assert.equal(await readVersion(server.url), 5)
    await server.stop('SIGTERM')
  }
  await using server = await startServer(rootDirectory, folder.path, '--format.raise-after=2s')
  await eventually(async () => assert.equal(await readVersion(server.url), 6))
  await server.stop('SIGTERM')
  await assert.rejects(
    async () => (await startServer(last.path, folder.path)).stop('SIGKILL'),
    /code 3/,
  )
})

test('the command of either release backs up a server of the other', async () => {
  using folder = createTemporaryFolder()
  for (const [i, [root, other]] of [
    [last.path, rootDirectory],
    [rootDirectory, last.path],
  ].entries()) {
    await using server = await startServer(root!, join(folder.path, 'data'))
    const url = `--url=${server.url}`
    await runSettee(['mq', 'send', 'orders', 'order-1', '--by=ada', url])
    const [file, copy] = [join(folder.path, `backup-${i}`), join(folder.path, `copy-${i}`)]
    await runSettee(['backup', file, url], { root: other! })
    await server.stop('SIGTERM')
    await runSettee(['restore', file, `--data=${copy}`], { root: last.path })
    await using restored = await startServer(last.path, copy)
    const topic = await createApi(restored.url)<{ messageTotal: number }>('GET /mq/topics/orders')
    assert.equal(topic.messageTotal, i + 1)
  }
})

for (const engine of ['PostgreSQL', 'Raft']) {
  test(`on ${engine}, the format version rises only when all nodes are upgraded, and then keeps the last release out`, async () => {
    await using stack = new AsyncDisposableStack()
    const folder = stack.use(createTemporaryFolder()).path
    const journalUrl =
      engine === 'Raft'
        ? await createRaftUrl()
        : stack.adopt(await startPostgres(), (server) => server.stop()).url
    const nodes = stack.use(new Nodes())
    await nodes.start(last.path, folder, journalUrl)
    const { leader: straggler } = await nodes.waitUntilHealthy()
    const successor = nodes.all.find((node) => node !== straggler)!
    await nodes.replace(successor, rootDirectory)
    await nodes.moveLeadTo(successor, rootDirectory)
    await nodes.waitUntilHealthy()
    const { url } = successor.server
    const raise = (...flags: string[]) =>
      runSettee(['format', 'raise', '--by=ada', `--url=${url}`, ...flags])
    await assert.rejects(raise('--force'), new RegExp(`${straggler.address} runs Settee 0\\.4\\.0`))
    await straggler.server.stop('SIGTERM')
    await assert.rejects(raise(), /the format version cannot rise/)
    assert.equal(await readVersion(url), 5)

    straggler.server = await startControlPlane(straggler.args)
    await nodes.waitUntilHealthy()
    await eventually(raise)
    assert.equal(await readVersion(url), 6)
    const refusal = await nodes
      .replace(straggler, last.path)
      .then(
        () =>
          eventually(() => (assert.ok(!straggler.server.isRunning()), straggler.server.output())),
        String,
      )
    assert.match(refusal, /state of "?format/)
    straggler.server = await startControlPlane(straggler.args)
    await nodes.waitUntilHealthy()
  })
}

test('a node refuses to follow a leader of 0.3.0, which goes on', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(createTemporaryFolder()).path
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const nodes = stack.use(new Nodes())
  await nodes.start(older.path, folder, postgres.url)
  const { leader } = await nodes.waitUntilHealthy()
  const follower = nodes.all.find((node) => node !== leader)!
  const refusal = await nodes
    .replace(follower, rootDirectory)
    .then(
      () => eventually(() => (assert.ok(!follower.server.isRunning()), follower.server.output())),
      String,
    )
  assert.match(refusal, advice)
  follower.server = await startControlPlane(follower.args, { root: older.path })
  assert.deepEqual((await nodes.waitUntilHealthy()).versions, ['0.3.0', '0.3.0', '0.3.0'])
})

test('a transaction of 0.3.0 is refused with advice, and one of the last release commits', async (t) => {
  using folder = createTemporaryFolder()
  await using server = await startServer(rootDirectory, folder.path)
  const program = `
    import { createTx } from '@settee/tx'
    const tx = createTx({ applicationId: 'shop', address: '${server.addressOf('tx')}' })
    console.log(await tx.run({ name: 'pay' }, () => 'committed').catch((error) => error.message))
    await tx.close()`
  const run = async (cwd: string) =>
    (await startNode(t, ['--input-type=module', '--eval', program], { cwd }).ended).stdout
  assert.match(await run(older.path), advice)
  assert.equal(await run(last.path), 'committed\n')
})

test('a worker of 0.3.0 is refused with advice, and one of the last release runs its job', async (t) => {
  using folder = createTemporaryFolder()
  await using server = await startServer(rootDirectory, folder.path)
  const program = `
    import { createApp, schedule } from 'settee'
    const report = schedule('report', { fixedRateMs: 1000 }, () => console.log('reported'))
    await createApp({ name: 'shop' }).use(report).start({ argv: ['--url=${server.url}'] })`
  const start = (cwd: string) => startNode(t, ['--input-type=module', '--eval', program], { cwd })
  await start(older.path).waitFor(advice, 'output')
  await start(last.path).waitFor(/^reported$/m)
})
