/** Compares what real processes write with the manual, and then continues without those files. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, matchesGlob, relative } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { consume, createApp, sagas, schedule, transactions } from '../src/index.ts'
import { defineContract, method, serve } from '../src/index.ts'
import { anyPorts } from './process.ts'
import { root } from './support/build-context.ts'
import { callCommand } from './support/call-command.ts'
import { createDatabase, startShop } from './support/embedded-move.ts'
import { approved, invoice, notes, payout } from './support/embedded-shop.ts'

const manual = readFileSync(join(root, 'docs/reference/deployment/options.md'), 'utf8')
const listedPatterns = /^### Local files$(.*?)^### /ms
  .exec(manual)![1]!
  .match(/^\| `[^|]+/gm)!
  .flatMap((cell) => Array.from(cell.matchAll(/`(.+?)`/g), (match) => match[1]!))

/** One folder as the working directory, the home and the temporary folder of a process. */
function createMachine(t: TestContext) {
  const cwd = createTemporaryFolder(t)
  const env = { HOME: cwd, TMPDIR: cwd, XDG_STATE_HOME: cwd, NODE_DISABLE_COMPILE_CACHE: '1' }
  const listFiles = (): string[] =>
    readdirSync(cwd, { recursive: true, withFileTypes: true })
      .filter((entry) => !entry.isDirectory() && !entry.name.startsWith('shop.sqlite'))
      .map(({ parentPath, name }) => relative(cwd, join(parentPath, name)))
  return { cwd, env, listFiles }
}

function findUnlisted(paths: readonly string[]): string[] {
  return paths.filter(
    (path) => !listedPatterns.some((one) => matchesGlob(path, `{settee-data,caches}/${one}`)),
  )
}

test('a node writes only what the manual lists, and all work continues without those files', async (t) => {
  const LOCATION = await createDatabase(t)
  const settings = {
    LOCATION,
    SETTEE_EMBEDDED_MQ_STORE: 'database',
    // No disk has this much space.
    SETTEE_EMBEDDED_MQ_MIN_FREE: '1000000GiB',
    SETTEE_EMBEDDED_PARTITIONS: '2',
    SETTEE_EMBEDDED_JOB_EVICT_AFTER: '200ms',
    SETTEE_EMBEDDED_CLUSTER_CHECKPOINT_SIZE: '1KiB',
  }
  const first = createMachine(t)
  const own = { SEED: 'yes', SETTEE_CONFIG_COPY_DIR: 'caches' }
  const before = await startShop(t, first.cwd, { ...settings, ...first.env, ...own })
  await before.process.waitFor(/seeded/)
  await callCommand(before.url, 'config set shop shop.limit=9')
  const client = await createApp({ name: 'client' })
    .use(serve(defineContract('test.Clock', { read: method<void, number>() }), { read: () => 1 }))
    .start({ argv: [`--url=${before.url}`] })
  onCleanUp(t, () => client.stop())
  const tx = transactions(client.context)
  const xid = await tx.run({ name: 'paid' }, async () => tx.currentXid()!)
  await client.stop()
  const backup = ['backup', join(createTemporaryFolder(t), 'a'), `--url=${before.url}`, '--by=ada']
  const { code, stderr } = await startNode(t, [commandFile, ...backup]).ended
  assert.equal(code, 0, stderr)
  for (const name of ['recent.otlp', 'registry.json', 'partitions/1', 'settings-shop'])
    await until(() => first.listFiles().some((path) => path.includes(name)), { what: name })
  assert.deepEqual(findUnlisted(first.listFiles()), [])
  await before.process.kill('SIGTERM')
  assert.deepEqual(findUnlisted(first.listFiles()), [])

  // Not even root can create the folder where a file is.
  const second = createMachine(t)
  writeFileSync(join(second.cwd, 'settee-data'), '')
  const strict = { SETTEE_CONFIG_COPY_DIR: '', SETTEE_EMBEDDED_CLUSTER_REQUIRE_JOURNAL: 'true' }
  const after = await startShop(t, second.cwd, { ...settings, ...second.env, ...strict })
  assert.equal(after.limit, 9)
  const handled = new Set<string>()
  const worker = await createApp({ name: 'worker' })
    .use(consume(notes, (text) => void handled.add(text)))
    .use(schedule(invoice, {}, ({ payload }) => void handled.add(payload)))
    .start({ argv: [`--url=${after.url}`] })
  onCleanUp(t, () => worker.stop())
  await sagas(worker.context).signal(payout, 'p1', approved, 'ada')
  assert.match(JSON.stringify(await sagas(worker.context).result(payout, 'p1')), /paid by ada/)
  await until(() => handled.has('sent') && handled.has('enqueued'))
  assert.match((await callCommand(after.url, `tx show ${xid}`)).render(), /committed/)
  assert.deepEqual(second.listFiles(), ['settee-data'])
})

test('settee server names the remedy for an unusable folder, and runs without one', async (t) => {
  const { cwd, env, listFiles } = createMachine(t)
  writeFileSync(join(cwd, 'file'), '')
  const flags = [...anyPorts, '--cluster.port=0', `--journal=${await createDatabase(t)}`]
  const start = (...others: string[]) =>
    startNode(t, [commandFile, 'server', ...flags, '--mq.store=database', ...others], {
      cwd,
      env: { ...process.env, ...env, SETTEE_DATA: 'file/data' },
    })
  assert.match((await start().ended).stderr, /--data cannot be used: .*--data may be empty/)
  const url = /console: (\S+)/.exec(await start('--data=').waitFor(/Ctrl-C/))![1]!
  await callCommand(url, 'mq send notes "kept"')
  const backup = ['backup', join(createTemporaryFolder(t), 'a'), `--url=${url}`, '--by=ada']
  const { code, stderr } = await startNode(t, [commandFile, ...backup]).ended
  assert.equal(code, 0, stderr)
  assert.deepEqual(listFiles(), ['file'])
})
