/** Each command of `settee kv` that changes something is killed at each step, and then repeated. */
import assert from 'node:assert/strict'
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { connectKv, startKvServer, type KvClient, type KvServerOptions } from '@settee/kv'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { commandFile } from '@settee/test-support/process'
import { runCli } from '../src/cli.ts'

const log = { debug() {}, info() {}, warn() {}, error() {}, component: () => log }
const timeout = 30 * 60_000
const drawAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`

interface Scenario {
  /** The arguments after `settee kv`. */
  readonly args: readonly string[]
  afterKill?(): Promise<void>
  check(): Promise<void>
}

async function killAtEachStep(
  t: TestContext,
  prepare: (owner: AsyncDisposableStack) => Promise<Scenario>,
): Promise<void> {
  const steps = await interruptAtEachStep({
    prepare,
    interrupt: ({ args }, step, owner) => runUntilStep(owner, step, [commandFile, 'kv', ...args]),
    async check(scenario) {
      await scenario.afterKill?.()
      await runSettee(scenario.args)
      await scenario.check()
    },
  })
  t.diagnostic(`${steps.length} steps`)
}

/** Runs a command in this process, which saves the start of another one. */
async function runSettee(args: readonly string[]): Promise<void> {
  await runCli(['kv', ...args])
  const { exitCode = 0 } = process
  process.exitCode = 0
  assert.equal(exitCode, 0)
}

async function startNode(owner: AsyncDisposableStack, options: KvServerOptions) {
  return owner.use(await startKvServer({ log, segmentBytes: 16_384, ...options }))
}

/** A store with a key in each of two ranges. */
async function startStore(owner: AsyncDisposableStack, names: string) {
  const folder = createTemporaryFolder(owner)
  const members: Record<string, string> = {}
  for (const name of names) members[name] = await drawAddress()
  const nodes = await Promise.all(
    names
      .split('')
      .map((name) =>
        startNode(owner, { name, dir: join(folder, name), members, splitKeys: ['m'] }),
      ),
  )
  const url = `raft://${Object.entries(members)
    .map((entry) => entry.join('='))
    .join()}`
  const kv = owner.use(await connectKv(url, { timeoutMs: 60_000 }))
  await fill(kv)
  return { folder, members, nodes, kv, url, flags: [`--kv.url=${url}`, '--timeout=60s'] }
}

async function fill(kv: KvClient): Promise<void> {
  for (const key of ['account', 'zone']) await kv.put(key, key)
}

async function listKeys(kv: KvClient): Promise<string[]> {
  return (await kv.scan({})).entries.map(({ key }) => key)
}

async function assertVoters(kv: KvClient, expected: string): Promise<void> {
  const { ranges } = await kv.status({ timeoutMs: 60_000 })
  const voters = ranges.map(({ group }) =>
    group.members.map(({ name, isVoter }) => (isVoter ? name : '?')).toSorted(),
  )
  assert.deepEqual(voters, [expected.split(''), expected.split('')])
}

test('add-member', { timeout }, (t) =>
  killAtEachStep(t, async (owner) => {
    const { folder, members, kv, flags } = await startStore(owner, 'a')
    const address = await drawAddress()
    await startNode(owner, { name: 'b', dir: join(folder, 'b'), members, address, join: true })
    return { args: ['add-member', 'b', address, ...flags], check: () => assertVoters(kv, 'ab') }
  }),
)

test('remove-member, of the leader', { timeout }, (t) =>
  killAtEachStep(t, async (owner) => {
    const { kv, flags } = await startStore(owner, 'ab')
    await kv.transferLeadership({ to: 'a' })
    return { args: ['remove-member', 'a', ...flags], check: () => assertVoters(kv, 'b') }
  }),
)

test('transfer-leader, snapshot, put and delete', { timeout }, async (t) => {
  await using stack = new AsyncDisposableStack()
  const { kv, flags } = await startStore(stack, 'ab')
  const readGroups = async () =>
    (await kv.status({ timeoutMs: 60_000 })).ranges.map(({ group }) => group)
  const checks: Record<string, () => Promise<void>> = {
    'transfer-leader b': async () =>
      assert.ok((await readGroups()).every(({ leader }) => leader === 'b')),
    snapshot: async () =>
      assert.ok((await readGroups()).every((group) => group.snapshotIndex === group.appliedIndex)),
    'put zone new': async () => assert.equal(String((await kv.get('zone'))!.value), 'new'),
    'delete z --prefix --yes': async () => assert.deepEqual(await listKeys(kv), ['account']),
  }
  for (const [line, check] of Object.entries(checks)) {
    await killAtEachStep(t, async () => {
      await kv.transferLeadership({ to: 'a' })
      await fill(kv)
      return { args: [...line.split(' '), ...flags], check }
    })
  }
})

test('backup, restore and recover', { timeout }, async (t) => {
  await using stack = new AsyncDisposableStack()
  const { folder, members, nodes, kv, url, flags } = await startStore(stack, 'ab')
  const lastToken = (await kv.acquireLock('job', 'ada', 600_000))!
  const file = join(folder, 'backup')
  const nodeFlags = (dir: string) => [`--kv.url=${url}`, '--kv.name=a', `--data=${dir}`]
  async function assertRestorable(backup: string, owner: AsyncDisposableStack): Promise<void> {
    await runSettee(['restore', backup, ...nodeFlags(createTemporaryFolder(owner))])
  }
  async function assertNewHistory(dir: string): Promise<void> {
    await using owner = new AsyncDisposableStack()
    await startNode(owner, { name: 'a', dir, members })
    const client = owner.use(await connectKv(url, { timeoutMs: 60_000 }))
    assert.deepEqual(await listKeys(client), ['account', 'zone'])
    await assertVoters(client, 'a')
    for (const name of ['first', 'second'])
      assert.ok((await client.acquireLock(name, 'ada', 1000))! > lastToken + 10n ** 12n)
  }
  const backUp = (source: readonly string[]) =>
    killAtEachStep(t, async (owner) => ({
      args: ['backup', file, ...source],
      // An earlier backup stays whole.
      afterKill: async () => {
        if (existsSync(file)) await assertRestorable(file, owner)
      },
      check: () => assertRestorable(file, owner),
    }))

  await backUp(flags)
  for (const node of nodes.toReversed()) await node.close()
  await backUp([`--from-folder=${join(folder, 'a')}`])
  await killAtEachStep(t, async (owner) => {
    const dir = join(createTemporaryFolder(owner), 'data')
    return { args: ['restore', file, ...nodeFlags(dir)], check: () => assertNewHistory(dir) }
  })
  await killAtEachStep(t, async (owner) => {
    const dir = createTemporaryFolder(owner)
    cpSync(join(folder, 'a'), dir, { recursive: true })
    return { args: ['recover', '--yes', ...nodeFlags(dir)], check: () => assertNewHistory(dir) }
  })
})
