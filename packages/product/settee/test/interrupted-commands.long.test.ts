// covers: server cluster journal mq
/** Kills each operator's command at each of its steps, and then repeats it. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Nodes } from '@settee/cluster/internal/api'
import { sharePostgres } from '@settee/databases/shared'
import { checkBackup, repairFolder, restoreBackup } from '@settee/server/internal/backup'
import { takeOffline, type FolderRepair } from '@settee/server/internal/backup'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep, killAtStep, runUntilStep } from '@settee/test-support/interruption'
import { createFileOwner, type Owner } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { anyPorts, runSettee } from './process.ts'
import { ask, assertStored, createRaftUrl, findLeader, store } from './support/raft-nodes.ts'
import { TestNodes, urlOf } from './support/raft-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())
const origin = createFileOwner().use(new TestNodes())
const words = ['first', 'second', 'third']
const original = await origin.start('data', '')
for (const word of words) await store(original, word)
await original.stop()
await writeFile(origin.at('backup'), takeOffline(origin.at('data'), ''))

const interrupt = (owner: Owner, step: number, args: readonly string[]) =>
  runUntilStep(owner, step, [commandFile, ...args])
const report = (t: TestContext, steps: readonly string[]) => t.diagnostic(`${steps.length} steps`)

for (const [kind, createUrl] of [
  ['a folder', () => ''],
  ['Raft', () => createRaftUrl('a')],
  ['a database', () => `${database.url}?cluster=${randomUUID()}`],
] as const) {
  test(`restore into ${kind}`, async (t) => {
    const steps = await interruptAtEachStep({
      prepare: async (owner) => ({ nodes: owner.use(new TestNodes()), url: await createUrl() }),
      interrupt: ({ nodes, url }, step, owner) =>
        interrupt(owner, step, [
          'restore',
          origin.at('backup'),
          `--data=${nodes.at('a')}`,
          `--journal=${url}`,
        ]),
      async check({ nodes, url }) {
        await restoreBackup(origin.at('backup'), nodes.at('a'), url)
        await assertStored(await nodes.start('a', url), ...words)
      },
    })
    report(t, steps)
  })
}

for (const mode of ['offline', 'online']) {
  test(`${mode} backup`, async (t) => {
    await using nodes = new TestNodes()
    cpSync(origin.at('data'), nodes.at('a'), { recursive: true })
    const flags =
      mode === 'offline'
        ? ['--offline', `--data=${nodes.at('a')}`]
        : [`--url=${urlOf(await nodes.start('a', ''))}`, '--by=ada']
    const steps = await interruptAtEachStep({
      prepare: (owner) => createTemporaryFolder(owner),
      interrupt: (dir, step, owner) =>
        interrupt(owner, step, ['backup', join(dir, 'file'), ...flags]),
      async check(dir) {
        const file = join(dir, 'file')
        const hadFinished = existsSync(file)
        const { code, stderr } = await runSettee(['backup', file, ...flags])
        if (hadFinished) assert.match(stderr, /already exists, and is an intact backup/)
        else assert.equal(code, 0, stderr)
        assert.deepEqual([readdirSync(dir), (await checkBackup(file)).hasQueue], [['file'], true])
      },
    })
    report(t, steps)
  })
}

/** Overwrites the start of `text` with more than a checksum can correct. */
async function damage(folder: string, text: string): Promise<void> {
  await using file = await open(join(folder, 'segment-0000000000000001.log'), 'r+')
  const { buffer } = await file.read(Buffer.alloc(2 ** 16))
  assert.ok(buffer.includes(text))
  await file.write('####', buffer.indexOf(text))
}

function lossesOf({ journal, queue }: FolderRepair): unknown {
  return [journal!.losses, journal!.laterRecords, queue!.lost, queue!.uncertainSince]
}

test('repair, which reports the same losses in the end', async (t) => {
  const options = { isDryRun: false, isOnlyCopy: false, laterRecords: 'keep' } as const
  const prepare = async (owner: AsyncDisposableStack): Promise<TestNodes> => {
    const nodes = owner.use(new TestNodes())
    cpSync(origin.at('data'), nodes.at('a'), { recursive: true })
    await damage(nodes.at('a/mq'), 'second')
    await damage(nodes.at('a/journal'), 'kept second')
    return nodes
  }
  await using first = new AsyncDisposableStack()
  const expected = await repairFolder((await prepare(first)).at('a'), options)
  assert.deepEqual([expected.queue!.lostCount, expected.journal!.losses.length], [1, 1])
  let printed = ''
  const steps = await interruptAtEachStep({
    prepare,
    async interrupt(nodes, step, owner) {
      const args = ['repair', `--data=${nodes.at('a')}`, '--later-records=keep', '--json']
      const { stdout, stderr } = await startNode(owner, [...killAtStep(step), commandFile, ...args])
        .ended
      printed = stdout
      return /^killed (.*)$/m.exec(stderr)?.[1]
    },
    async check(nodes) {
      const repeated = await repairFolder(nodes.at('a'), options)
      const shown = printed === '' ? repeated : (JSON.parse(printed) as FolderRepair)
      assert.deepEqual(lossesOf(shown), lossesOf(expected))
      const node = await nodes.start('a', '')
      await assertStored(node, 'first', 'third')
      assert.doesNotMatch(await ask(node, '/mq/topics/orders/messages'), /unreadable/)
    },
  })
  report(t, steps)
})

const list = async (node: RunningApp) => JSON.parse(await ask(node, '/cluster/nodes')) as Nodes

test('cluster step-down, remove-member and add-member', async (t) => {
  await using nodes = new TestNodes()
  const raft = await createRaftUrl('abcd')
  const members = await nodes.startAll('', raft.replace(/,d=.*/, ''), '--cluster.lease=5s')
  const flags = async () => [`--url=${urlOf(await findLeader(members))}`, '--by=ada']
  const listVoters = async () =>
    (await list(await findLeader(members))).raft!.members.filter(({ role }) => role !== 'learner')
  /** @param prepare returns the arguments of the command. */
  async function tryCommand(prepare: () => Promise<string[]>, check: (args: string[]) => unknown) {
    const steps = await interruptAtEachStep({
      prepare,
      interrupt: async (args, step, owner) =>
        interrupt(owner, step, ['cluster', ...args, ...(await flags())]),
      async check(args) {
        // A leader that is stepping down closes its port for a moment.
        const { code, stderr } = await until(
          async () => {
            const result = await runSettee(['cluster', ...args, ...(await flags())])
            return /no control plane answers|try again/.test(result.stderr) ? undefined : result
          },
          { timeoutMs: 300_000 },
        )
        assert.equal(code, 0, stderr)
        await check(args)
      },
    })
    report(t, steps)
  }

  await tryCommand(
    async () => {
      await until(() => members.every(({ context }) => context.notReadyReasons().length === 0))
      const leader = await findLeader(members)
      await until(async () =>
        (await list(leader)).nodes.every((one) => one.problem === '' && one.lag !== null),
      )
      return ['step-down', `--address=${leader.context.cluster!.self.address}`]
    },
    (args) =>
      until(
        async () => !args[1]!.endsWith((await findLeader(members)).context.cluster!.self.address),
      ),
  )

  const joining = nodes.start('d', raft, '--cluster.join')
  const added = { name: 'd', address: raft.replace(/.*d=/, '') }
  const change = (path: string, request: object, result: RegExp) =>
    until(async () => result.test(await ask(await findLeader(members), path, request)))
  const add = () => change('/cluster/add-member', added, /is a voting member/)
  await add()
  await joining
  await tryCommand(
    () => add().then(() => ['remove-member', 'd']),
    async () => assert.equal((await listVoters()).length, 3),
  )
  await tryCommand(
    async () => {
      await change('/cluster/remove-member', { name: 'd' }, /a member/)
      return ['add-member', 'd', added.address]
    },
    async () => assert.equal((await listVoters()).length, 4),
  )
})

test('cluster forget', async (t) => {
  await using nodes = new TestNodes()
  const url = `${database.url}?cluster=${randomUUID()}`
  const leader = await nodes.start('a', url, '--cluster.lease=30s')
  const findOther = async () => (await list(leader)).nodes.find(({ role }) => role !== 'leader')
  const steps = await interruptAtEachStep({
    async prepare(owner) {
      const flags = [...anyPorts, '--cluster.port=0', '--cluster.lease=30s', `--journal=${url}`]
      const other = startNode(owner, [commandFile, 'server', ...flags, `--data=${nodes.at('b')}`])
      const { address } = await until(findOther, { timeoutMs: 300_000 })
      await other.kill()
      await until(async () => (await findOther())?.role === 'lost')
      return ['cluster', 'forget', address, `--url=${urlOf(leader)}`, '--by=ada']
    },
    interrupt: (args, step, owner) => interrupt(owner, step, args),
    async check(args) {
      const { code, stderr } = await runSettee(args)
      assert.deepEqual([code, await findOther()], [0, undefined], stderr)
    },
  })
  report(t, steps)
})
