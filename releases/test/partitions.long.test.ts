/** A cluster of release 0.2.0 is upgraded with a stop, and grows to six partitions under load. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { forkNode } from '@settee/test-support/process'
import { checkOut } from '../src/checkout.ts'
import type { Effects, Operation } from '../src/partitions/application-process.ts'
import { environmentWith, eventually, startControlPlane } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'
import { Nodes } from '../src/rolling/nodes.ts'

interface PartitionList {
  readonly items: readonly { readonly leader: string; readonly share: number }[]
  readonly spread: readonly string[]
}

const idsOf = (prefix: string, length = 60): string[] =>
  Array.from({ length }, (_, i) => `${prefix}-${i}`)

async function startApplication(t: TestContext, root: string, urls: string, folder: string) {
  const script = join(root, 'releases', 'src', 'partitions', 'application-process.ts')
  const env = environmentWith({ SETTEE_CONFIG_COPY_DIR: folder })
  const application = forkNode(t, [script, urls], { env })
  await application.nextMessage()
  const calls: PromiseWithResolvers<unknown>[] = []
  application.child.on('message', ([number, result, error]: [number, unknown, string?]) =>
    error === undefined ? calls[number]!.resolve(result) : calls[number]!.reject(new Error(error)),
  )
  const ask = <Result>(name: Operation, id = ''): Promise<Result> => {
    application.child.send([calls.length, name, id])
    calls.push(Promise.withResolvers())
    return calls.at(-1)!.promise as Promise<Result>
  }
  const askAll = (name: Operation, ids: readonly string[]) =>
    Promise.all(ids.map((id) => ask(name, id)))
  return { ask, askAll, stop: (signal?: NodeJS.Signals) => application.kill(signal) }
}

async function upgradeWithStop(nodes: Nodes): Promise<void> {
  for (const { server } of nodes.all) assert.equal(await server.stop('SIGTERM'), 0)
  for (const node of nodes.all) node.server = await startControlPlane(node.args)
  await nodes.waitUntilHealthy()
}

async function grow(nodes: Nodes): Promise<void> {
  await eventually(() => nodes.api('POST /partition/grow', { by: 'ada', count: 6 }))
  await eventually(async () => {
    const { items, spread } = await nodes.api<PartitionList>('GET /partition/partitions')
    const working = items.filter(({ share }) => share > 0)
    const counts = nodes.all.map(({ address }) => working.filter((one) => one.leader === address))
    assert.deepEqual(
      counts.map(({ length }) => length),
      [2, 2, 2],
    )
    assert.deepEqual(spread, ['mail', 'saga:payout'])
  })
}

test('data of 0.2.0 grows after the upgrade, and nothing is lost, doubled or reordered', async (t) => {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut(readReleaseCommits().get('0.2.0')!)).path
  const folder = stack.use(createTemporaryFolder()).path
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const nodes = stack.use(new Nodes())
  await nodes.start(previous, folder, postgres.url)
  await nodes.waitUntilHealthy()
  let application = await startApplication(t, previous, nodes.urls, folder)
  stack.defer(() => application.stop())
  const approve = async (ids: readonly string[]): Promise<void> =>
    assert.deepEqual(
      await application.askAll('approve', ids),
      ids.map((id) => `approved ${id}`),
    )

  const [ended, waiting, during, later] = [
    idsOf('ended'),
    idsOf('waiting'),
    [] as string[],
    idsOf('later'),
  ]
  const startAll = (ids: readonly string[]) =>
    Promise.all((['mail', 'start', 'entry'] as const).map((name) => application.askAll(name, ids)))
  await startAll([...ended, ...waiting])
  await approve(ended)
  const before = await eventually(async () => {
    const effects = await application.ask<Effects>('effects')
    const { mails, entries, debits } = effects
    assert.deepEqual([mails.length, entries.length, debits.length], [120, 120, 120])
    return effects
  })
  await application.stop('SIGTERM')
  await upgradeWithStop(nodes)
  application = await startApplication(t, rootDirectory, nodes.urls, folder)

  let isGrowing = true
  const load = async (): Promise<void> => {
    while (isGrowing) {
      during.push(`during-${during.length}`)
      await startAll(during.slice(-1))
    }
  }
  await Promise.all([load(), grow(nodes).finally(() => (isGrowing = false))])

  const used = [...ended, ...waiting, ...during]
  assert.deepEqual(new Set((await startAll(used)).flat()), new Set([true]))
  assert.deepEqual(new Set((await startAll(later)).flat()), new Set([false]))
  await approve([...waiting, ...during, ...later])
  const all = [...used, ...later]
  await eventually(async () => {
    const effects = await application.ask<Effects>('effects')
    assert.deepEqual([...before.entries, ...effects.entries], all)
    for (const kind of ['mails', 'debits', 'wires'] as const)
      assert.deepEqual([...before[kind], ...effects[kind]].toSorted(), all.toSorted())
    const { mails, tokens } = effects
    // The last six bits of a token name its partition.
    const laterTokens = tokens.filter((_, i) => later.includes(mails[i]!))
    assert.equal(new Set(laterTokens.map((token) => token % 64)).size, 6)
  })
})
