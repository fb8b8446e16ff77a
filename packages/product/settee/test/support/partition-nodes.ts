/** Real `settee server` processes that share partitions, and an application on them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode, type TestProcess } from '@settee/test-support/process'
import { untilWith } from '@settee/test-support/until'
import { createApp, type Module, type RunningApp } from '../../src/index.ts'

export interface PartitionNode {
  readonly url: string
  /** The address in the list of partitions. */
  readonly address: string
  readonly partitionPort: number
  readonly xxlPort: number
  process: TestProcess
  /** Starts the node again on its folder and ports, by default with its first flags. */
  restart(flags?: readonly string[]): Promise<void>
}

export interface PartitionList {
  readonly items: readonly { leader: string; standby: string; share: number; problem: string }[]
  readonly spread: readonly string[]
}

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

/** Like `until`, for a check that is too costly to repeat every few milliseconds. */
export const poll = untilWith({ intervalMs: 200, timeoutMs: 180_000 })

/** The first node leads partition 0. */
export async function startNodes(
  t: TestContext,
  databaseUrl: string,
  count: number,
  flags: readonly string[],
  execArgv: readonly string[] = [],
): Promise<PartitionNode[]> {
  const journal = `--journal=${databaseUrl}?cluster=${randomUUID()}`
  const nodes: PartitionNode[] = []
  while (nodes.length < count) nodes.push(await addNode(t, journal, flags, execArgv))
  return nodes
}

async function addNode(
  t: TestContext,
  journal: string,
  flags: readonly string[],
  execArgv: readonly string[],
): Promise<PartitionNode> {
  const ports = {
    http: await freePort(),
    cluster: await freePort(),
    partition: await freePort(),
    xxl: await freePort(),
  }
  const args = [
    journal,
    `--data=${createTemporaryFolder(t)}`,
    '--mq.min-free=0',
    ...Object.entries(ports).map(([name, port]) => `--${name}.port=${port}`),
    ...['tx', 'registry', 'observe'].map((name) => `--${name}.port=0`),
  ]
  const start = async (more: readonly string[]): Promise<TestProcess> => {
    const started = startNode(t, [...execArgv, commandFile, 'server', ...args, ...more], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    })
    await started.nextMessage()
    return started
  }
  const node: PartitionNode = {
    url: `http://127.0.0.1:${ports.http}`,
    address: `127.0.0.1:${ports.cluster}`,
    partitionPort: ports.partition,
    xxlPort: ports.xxl,
    process: await start(flags),
    restart: async (more = flags) => void (node.process = await start(more)),
  }
  return node
}

/** Calls the API, and retries after a 503 or a lost read. With `fields` it sends a change. */
export async function callApi<Body>(
  { url }: PartitionNode,
  path: string,
  fields?: object,
): Promise<Body> {
  const change = fields && { method: 'POST', body: JSON.stringify({ by: 'ada', ...fields }) }
  const send = () =>
    fetch(`${url}/api/v1${path}`, { headers: { 'content-type': 'application/json' }, ...change })
  const { status, text } = await poll(async () => {
    const response = await (change ? send() : send().catch(() => undefined))
    const answer = response && { status: response.status, text: await response.text() }
    return answer?.status === 503 ? undefined : answer
  })
  assert.equal(status, 200, text)
  return JSON.parse(text) as Body
}

export function listPartitions(node: PartitionNode): Promise<PartitionList> {
  return callApi(node, '/partition/partitions')
}

/** Waits until these nodes lead equal parts of all partitions. Returns the leader of each. */
export function untilEven(
  nodes: readonly PartitionNode[],
  count: number,
): Promise<PartitionNode[]> {
  return poll(async () => {
    const { items } = await listPartitions(nodes[0]!)
    const leaders = items.flatMap(({ leader }) => nodes.filter(({ address }) => address === leader))
    const isEven = nodes.every(
      (node) => leaders.filter((one) => one === node).length === count / nodes.length,
    )
    return isEven && items.every(({ share }) => share > 0) ? leaders : undefined
  })
}

export async function untilSpread(node: PartitionNode, ...names: string[]): Promise<void> {
  await poll(async () => {
    const { spread } = await listPartitions(node)
    return names.every((name) => spread.includes(name))
  })
}

export async function startApp(
  t: TestContext,
  nodes: readonly PartitionNode[],
  modules: readonly Module[],
  { name = 'shop', flags = [] as readonly string[] } = {},
): Promise<RunningApp> {
  const argv = [`--url=${nodes.map(({ url }) => url).join()}`, '--job.timeout=3m', ...flags]
  const copies = `--config.copy-dir=${createTemporaryFolder(t)}`
  const app = await createApp({ name })
    .use(modules)
    .start({ argv: [...argv, copies, '--log.level=error'] })
  t.after(() => app.stop())
  return app
}
