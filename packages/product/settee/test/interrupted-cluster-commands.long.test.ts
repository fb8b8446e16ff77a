/** Kills each command of `settee cluster` at each of its steps, and then repeats it. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Nodes } from '@settee/cluster/internal/api'
import { sharePostgres } from '@settee/databases/shared'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { anyPorts, runSettee } from './process.ts'
import { ask, createRaftUrl, findLeader, TestNodes, urlOf } from './support/raft-nodes.ts'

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
    let lastArgs: string[] = []
    const steps = await interruptAtEachStep({
      prepare: async () => (lastArgs = await prepare()),
      interrupt: async (args, step, owner) =>
        runUntilStep(owner, step, [commandFile, 'cluster', ...args, ...(await flags())]),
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
    // The last command was not interrupted. A leader that is still stepping down resets connections.
    await check(lastArgs)
    t.diagnostic(`${steps.length} steps`)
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
  const database = await sharePostgres()
  t.after(() => database.stop())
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
    interrupt: (args, step, owner) => runUntilStep(owner, step, [commandFile, ...args]),
    async check(args) {
      const { code, stderr } = await runSettee(args)
      assert.deepEqual([code, await findOther()], [0, undefined], stderr)
    },
  })
  t.diagnostic(`${steps.length} steps`)
})
