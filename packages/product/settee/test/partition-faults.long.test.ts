/** Partitions on real nodes, which are killed, hang, lose a database or have a wrong setting. */
import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { after, test, type TestContext } from 'node:test'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import { sharePostgres } from '@settee/databases/shared'
import { startRelay } from '@settee/test-support/relay'
import { callApi, listPartitions, poll, startNodes, untilEven } from './support/partition-nodes.ts'
import type { PartitionNode } from './support/partition-nodes.ts'
import { startWork } from './support/partition-work.ts'

const database = await sharePostgres()
after(() => database.stop())

/** On a busy machine, a shorter lease would move a leader when the test does not expect it. */
const usualLease = '--cluster.lease=10s'

async function startCluster(t: TestContext, nodeCount: number, count: number, ...flags: string[]) {
  const nodes = await startNodes(t, database.url, nodeCount, [`--partitions=${count}`, ...flags])
  const leaders = await untilEven(nodes, count)
  return { nodes, leaders, work: await startWork(t, nodes, count) }
}

function findIncident(node: PartitionNode, id: string, pattern: RegExp) {
  return poll(async () => {
    const incidents = await callApi<{ id: string; message: string }[]>(node, '/system/incidents')
    return incidents.find((one) => one.id === id && pattern.test(one.message))
  })
}

test('while a node hangs and keeps its leases, the partitions of the others work', async (t) => {
  // No lease ends during this test, so no work can succeed through a takeover.
  const { nodes, leaders, work } = await startCluster(t, 3, 6, '--cluster.lease=1h')
  await work.run(work.partitions)
  for (const victim of [nodes[1]!, leaders[0]!]) {
    const others = work.partitions.filter((one) => leaders[one] !== victim)
    const own = work.partitions.filter((one) => leaders[one] === victim)
    const waiting = await Promise.all(others.map(work.open))
    victim.process.child.kill('SIGSTOP')
    let isBlocked = true
    const blocked = work.run(own).then(() => (isBlocked = false))
    await Promise.all(waiting.map(work.finish))
    for (let round = 0; round < 3; round++) await work.run(others)
    assert.equal(isBlocked, true)
    victim.process.child.kill('SIGCONT')
    await blocked
  }
  work.assertEachRanOnce()
  await work.stop()
})

test('the partitions of a killed or hanging node move, the others stay, and all end even', async (t) => {
  const { nodes, work } = await startCluster(t, 3, 6, usualLease)
  const faults = [
    { signal: 'SIGKILL', leadsMain: false },
    { signal: 'SIGKILL', leadsMain: true },
    { signal: 'SIGSTOP', leadsMain: true },
  ] as const
  for (const { signal, leadsMain } of faults) {
    const leaders = await untilEven(nodes, 6)
    const victim = nodes.find((node) => (node === leaders[0]) === leadsMain)!
    const survivors = nodes.filter((node) => node !== victim)
    const others = work.partitions.filter((one) => leaders[one] !== victim)
    const waiting = await Promise.all(work.partitions.map(work.open))
    const countTakeovers = (): number[] =>
      others.map((one) => leaders[one]!.process.output.split(`leads partition ${one},`).length)
    const takeovers = countTakeovers()

    if (signal === 'SIGKILL') await victim.process.kill()
    else victim.process.child.kill(signal)
    await work.run(others)
    const successors = await untilEven(survivors, 6)
    const fault = `${signal} to ${leadsMain ? 'the main leader' : 'another node'}`
    for (const one of others) assert.equal(successors[one]!.address, leaders[one]!.address, fault)
    assert.deepEqual(countTakeovers(), takeovers, fault)
    await Promise.all(waiting.map(work.finish))

    if (signal === 'SIGKILL') await victim.restart()
    else victim.process.child.kill('SIGCONT')
    await untilEven(nodes, 6)
    await work.run(work.partitions)
  }
  work.assertEachRanOnce()
  await work.stop()
})

const otherServers: Record<string, () => Promise<DatabaseServer>> = {
  PostgreSQL: () => startPostgres({ args: ['--fsync=on'] }),
  MySQL: () => startMysql(),
}

for (const [name, startServer] of Object.entries(otherServers)) {
  test(`an outage of a partition's own ${name} stops only that partition`, async (t) => {
    const other = await startServer()
    t.after(() => other.stop())
    const journals = `--partition.journals=3=${other.url}`
    const { nodes, work } = await startCluster(t, 2, 4, usualLease, journals)
    await work.run(work.partitions)
    const waiting = await work.open(3)

    await other.kill()
    await work.run([0, 1, 2])
    const id = `cluster/databaseUnreachable/${other.url.replace(/\/\/.*@/, '//')}`
    const { message } = await findIncident(nodes[0]!, id, /This delays partition 3/)
    assert.ok(!message.includes(other.password), message)
    await work.run([0, 1, 2])

    await other.killAndRestart()
    await poll(async () => (await listPartitions(nodes[0]!)).items[3]!.problem === '')
    await untilEven(nodes, 4)
    assert.equal((await work.startOrder(waiting)).isDuplicate, true)
    await work.finish(waiting)
    await work.run(work.partitions)
    work.assertEachRanOnce()
    await work.stop()
  })
}

test('a node with a wrong --partition.journals refuses the partition, with an incident', async (t) => {
  const other = await sharePostgres()
  t.after(() => other.stop())
  const journals = `--partition.journals=1=${other.url}`
  const { nodes, work } = await startCluster(t, 2, 2, usualLease, journals)
  const [right, wrong] = nodes as [PartitionNode, PartitionNode]
  const waiting = await work.open(1)

  await wrong.process.kill('SIGTERM')
  await wrong.restart([usualLease])
  const refusal = new RegExp(`${wrong.address} reports: .* check --partition\\.journals`)
  await findIncident(right, 'partition/1', refusal)
  assert.doesNotMatch(wrong.process.output, /leads partition 1,/)
  await work.run(work.partitions)

  // Now only the wrong node is left. Its empty journal must not accept a used id as a new one.
  await right.process.kill('SIGTERM')
  await findIncident(wrong, 'partition/1', /has no leader.* check --partition\.journals/)
  const repeated = work.startOrder(waiting)
  await work.run([0])
  await right.restart()
  assert.equal((await repeated).isDuplicate, true)
  await work.finish(waiting)

  // The node's folder has now seen both journals, and the correction of the setting is enough.
  await wrong.process.kill('SIGTERM')
  await wrong.restart()
  await untilEven(nodes, 2)
  await work.run(work.partitions)
  work.assertEachRanOnce()
  await work.stop()
})

test('an application that cannot reach the partition ports works through forwarding', async (t) => {
  const nodes = await startNodes(t, database.url, 3, ['--partitions=6', usualLease])
  await untilEven(nodes, 6)
  // Like a firewall in front of this process: one port closes connections, and one never responds.
  const closing = await startRelay(t, () => undefined)
  const silent = await startRelay(t, closing.port, { endDelayMs: Infinity })
  const detours = new Map(nodes.map((node, i) => [node.partitionPort, i < 2 ? closing : silent]))
  const used = new Set<unknown>()
  const connect = Reflect.get(Socket.prototype, 'connect') as (...args: unknown[]) => Socket
  t.mock.method(Socket.prototype, 'connect', function (this: Socket, ...args: unknown[]) {
    const options = args.flat()[0] as { port?: number }
    const detour = detours.get(Number(options.port))
    if (detour !== undefined) {
      used.add(detour)
      options.port = detour.port
    }
    return connect.apply(this, args)
  })

  const work = await startWork(t, nodes, 6)
  await poll(() => used.size === 2)
  for (let round = 0; round < 3; round++) await work.run(work.partitions)
  work.assertEachRanOnce()
  await work.stop()
})
