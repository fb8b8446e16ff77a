// covers: cluster raft kv
/** Real nodes that are paused, during their start, for longer than the time limit of any call. */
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
  return Object.assign(node, { whenReady })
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
