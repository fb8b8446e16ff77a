/**
 * Real nodes that are paused, during their start, for longer than the time limit of any call, and
 * leaders that are killed during commits.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode, type TestProcess } from '@settee/test-support/process'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { consume, createApp, jobs, producer, schedule, topic, transactions } from '../src/index.ts'
import { anyPorts, runSettee } from './process.ts'
import { createRaftUrl } from './support/raft-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())
/** The length of the fault. Nothing is awaited by it. */
const pauseMs = 11_000

function start(t: TestContext, args: readonly string[]): TestProcess {
  return startNode(t, [commandFile, ...args, `--data=${createTemporaryFolder(t)}`])
}

async function pause({ child }: TestProcess): Promise<void> {
  child.kill('SIGSTOP')
  await setTimeout(pauseMs)
  child.kill('SIGCONT')
}

async function startServer(t: TestContext, ...flags: string[]) {
  const port = await freePort()
  const ports = [...anyPorts.slice(1), '--cluster.port=0', `--http.port=${port}`]
  const node = start(t, ['server', ...ports, '--mq.min-free=0', ...flags])
  const isReady = async (): Promise<boolean> => {
    if (node.child.exitCode !== null) return true
    return fetch(`http://127.0.0.1:${port}/ready`).then(
      ({ ok }) => ok,
      () => false,
    )
  }
  const whenReady = async (): Promise<void> => {
    await until(isReady, { timeoutMs: 300_000 })
    assert.equal(node.child.exitCode, null, node.output)
  }
  return Object.assign(node, { whenReady, url: `http://127.0.0.1:${port}` })
}

test('control planes on Raft start although one is paused at each stage', async (t) => {
  const journal = `--journal=${await createRaftUrl('ab')}`
  const a = await startServer(t, journal, '--cluster.name=a')
  await a.waitFor(/waits for all founders/, 'output')
  const paused = pause(a)
  const b = await startServer(t, journal, '--cluster.name=b', '--cluster.election-timeout=2s')
  await paused
  for (const stage of [/of the cluster \w+ listens/, /leads group/, /leads, in epoch/]) {
    await a.waitFor(stage, 'output')
    await pause(a)
  }
  await Promise.all([a.whenReady(), b.whenReady()])
  assert.match(b.output, /election timeout of 750 ms, and this node of 2000 ms/)
})

test('a control plane that is paused during its first contact with the database starts', async (t) => {
  const relay = await startRelay(t, database.port)
  const url = `${database.url}?cluster=${randomUUID()}`.replace(
    `:${database.port}/`,
    `:${relay.port}/`,
  )
  const asked = relay.silence()
  const node = await startServer(t, `--journal=${url}`)
  await asked
  await pause(node)
  await node.waitFor(/no answer within .*; retrying/, 'output')
  relay.restore()
  await node.whenReady()
})

test('nodes of the key-value store start although one is paused at each stage', async (t) => {
  const url = await createRaftUrl('ab')
  const serve = (name: string) =>
    start(t, ['kv', 'serve', `--kv.url=${url}`, `--kv.name=${name}`, '--http.port=0'])
  const a = serve('a')
  await a.waitFor(/waits for all founders/, 'output')
  const paused = pause(a)
  const b = serve('b')
  await paused
  for (const stage of [/of the cluster \w+ listens/, /leads group/]) {
    await a.waitFor(stage, 'output')
    await pause(a)
  }
  const { code, stderr } = await runSettee(['kv', 'put', 'k', 'v', `--kv.url=${url}`])
  assert.deepEqual([code, a.child.exitCode, b.child.exitCode], [0, null, null], stderr)
})

type Server = Awaited<ReturnType<typeof startServer>>

async function get<Body>({ url }: Server, path: string): Promise<Body> {
  return until(async () => {
    const response = await fetch(`${url}/api/v1/${path}`)
    const body = (await response.json()) as Body
    return response.ok ? body : undefined
  })
}

/** Starts an application whose transactions each send a message and enqueue a job. */
async function startPayments(stack: AsyncDisposableStack, nodes: readonly Server[]) {
  const paid = topic<string>('paid')
  const handled = { messages: new Set<string>(), jobs: [] as string[] }
  const urls = nodes.map(({ url }) => url).join()
  const app = await createApp({ name: 'shop' })
    .use(consume(paid, (xid) => void handled.messages.add(xid)))
    .use(
      schedule<string>('invoice', {}, ({ payload, attempt }) => {
        if (attempt === 1) handled.jobs.push(payload)
      }),
    )
    .start({ argv: [`--url=${urls}`, '--log.level=error', '--observe.traces=false'] })
  const { context } = stack.adopt(app, (one) => one.stop())
  const [tx, { send }, { enqueue }] = [transactions(context), producer(context), jobs(context)]
  const xids: string[] = []
  const pay = (beforeCommit: (xid: string) => unknown): Promise<unknown> =>
    tx.run({ name: 'pay', timeoutMs: 300_000 }, async () => {
      const xid = tx.currentXid()!
      xids.push(xid)
      await Promise.all([send(paid, xid), enqueue('invoice', xid)])
      await beforeCommit(xid)
    })
  /** Waits until a commit carries its branches: the coordinator knows none before it. */
  const untilCarried = (node: Server) =>
    until(async () => {
      let shown = ''
      await pay(async (xid) => {
        shown = JSON.stringify(await get(node, `tx/transactions/${encodeURIComponent(xid)}`))
      })
      return shown.includes('"branches":[]')
    })
  return { tx, xids, handled, pay, untilCarried }
}

for (const kind of ['PostgreSQL', 'Raft']) {
  test(`${kind}: carried messages and jobs follow their commits when the leader is killed`, async (t) => {
    const names = kind === 'Raft' ? 'abc' : 'ab'
    const journal =
      kind === 'Raft' ? await createRaftUrl(names) : `${database.url}?cluster=${randomUUID()}`
    const flags = [`--journal=${journal}`, '--observe.traces=false', '--cluster.lease=10s']
    // A follower that stalls on a busy machine must stay in sync.
    flags.push('--mq.replica-timeout=60s')
    if (kind !== 'Raft') flags.push('--cluster.accept-risks=unflushed,asynchronous')
    const nodes: Server[] = []
    for (const name of names) nodes.push(await startServer(t, ...flags, `--cluster.name=${name}`))
    await Promise.all(nodes.map((node) => node.whenReady()))
    await using stack = new AsyncDisposableStack()
    const { tx, xids, handled, pay, untilCarried } = await startPayments(stack, nodes)
    await untilCarried(nodes[0]!)
    const leader = await until(async () => {
      for (const node of nodes) {
        const own = await get<{ node: { role: string } }>(node, 'system/overview?own=true')
        if (own.node.role === 'leader') return node
      }
      return undefined
    })
    const survivor = nodes.find((node) => node !== leader)!
    // If the leader has the only replica that is in sync, the queue waits for its return.
    await until(async () => {
      const replicas = await get<{ state: string }[]>(leader, 'mq/replicas')
      return replicas.filter(({ state }) => state === 'complete').length === nodes.length
    })

    const acknowledged: string[] = []
    let count = 0
    const payInTurn = async (): Promise<void> => {
      while (count < 120) {
        let ownXid = ''
        const paying = pay((xid) => {
          ownXid = xid
          // The other lanes are then at every stage of their commits.
          if (++count === 60) leader.child.kill('SIGKILL')
        })
        await paying.then(
          () => acknowledged.push(ownXid),
          (error: unknown) => assert.match((error as { code: string }).code, /^SETTEE_/),
        )
      }
    }
    await Promise.all(Array.from({ length: 8 }, payInTurn))
    await leader.ended
    await untilCarried(survivor)

    const committed: string[] = []
    for (const xid of xids) if ((await tx.status(xid)).status === 'committed') committed.push(xid)
    assert.deepEqual(new Set(acknowledged).difference(new Set(committed)), new Set())
    const listMissing = (): string[] => [
      ...committed.filter((xid) => !handled.messages.has(xid)).map((xid) => `message ${xid}`),
      ...committed.filter((xid) => !handled.jobs.includes(xid)).map((xid) => `job ${xid}`),
    ]
    await until(() => listMissing().length === 0, {
      explain: () => [listMissing().join(), ...nodes.map(({ output }) => output)].join('\n'),
    })
    assert.deepEqual(handled.messages, new Set(committed))
    assert.deepEqual(handled.jobs.toSorted(), committed.toSorted())
    const { messageTotal } = await get<{ messageTotal: number }>(survivor, 'mq/topics/paid')
    assert.equal(messageTotal, committed.length)
    t.diagnostic(
      `${xids.length} begun, ${acknowledged.length} acknowledged, ${committed.length} committed`,
    )
  })
}
