/** The folders of a cluster of the last release move into its database and back, while leaders are killed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { sharePostgres } from '@settee/databases/shared'
import { sleep } from '@settee/kit'
import { consume, producer, topic } from '@settee/mq'
import { checkOut } from '../src/checkout.ts'
import { createApi, eventually, startControlPlane } from '../src/processes.ts'
import { readLastRelease } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'
import { Nodes, type ClusterNode } from '../src/rolling/nodes.ts'

interface StoreView {
  readonly store: string
  readonly move: {
    readonly to: string
    readonly copiedCount: number
    readonly isHalted: boolean
  } | null
}

const orders = topic<{ id: number; padding: string }>('orders')

const killPoints: Record<string, (view: StoreView) => boolean> = {
  'during the copy': ({ move }) => move!.copiedCount >= 1,
  'during the halt': ({ move }) => move!.isHalted,
  'after the commit': ({ store, move }) => store === move!.to,
}

async function findLeader(nodes: Nodes): Promise<ClusterNode> {
  const list = await nodes.api<{ nodes: { role: string; address: string }[] }>('GET /cluster/nodes')
  const { address } = list.nodes.find(({ role }) => role === 'leader')!
  return nodes.all.find((node) => node.address === address)!
}

/** If the polls miss the point, the kill comes after the move. */
async function moveAndKill(nodes: Nodes, to: string, point: string): Promise<string> {
  const leader = await eventually(() => findLeader(nodes))
  const api = createApi(leader.server.url)
  let view: StoreView | void = await eventually(() =>
    api<StoreView>('POST /mq/store/move', { by: 'ada', to }),
  )
  while (view?.move && !killPoints[point]!(view))
    view = await sleep(5).then(() => api<StoreView>('GET /mq/store').catch(() => {}))
  await leader.server.stop('SIGKILL')
  leader.server = await startControlPlane(leader.args, { root: rootDirectory })
  return (await eventually(() => nodes.api<StoreView>('GET /mq/store'))).store
}

test('after an upgrade, no kill during a move loses or doubles a message', async (t) => {
  const old = await checkOut(readLastRelease().commit)
  t.after(() => old.remove())
  const database = await sharePostgres()
  t.after(() => database.stop())
  using folder = createTemporaryFolder()
  await using nodes = new Nodes()
  await nodes.start(old.path, folder.path, database.url)
  const { leader } = await nodes.waitUntilHealthy()

  await using stack = new AsyncDisposableStack()
  const startConsumer = async (name: string) => {
    const seen = new Set<number>()
    const app = await createApp({ name })
      .use(consume(orders, ({ id }) => void seen.add(id)))
      .start({ argv: [`--url=${nodes.urls}`, '--mq.timeout=120s'] })
    stack.defer(() => app.stop())
    return { app, seen }
  }
  const shop = await startConsumer('shop')
  let sentCount = 0
  const send = (padding = '') =>
    producer(shop.app.context).send(orders, { id: sentCount++, padding })
  for (let i = 0; i < 34; i++) await send('x'.repeat(2 ** 20))

  const successor = nodes.all.find((node) => node !== leader)!
  await nodes.replace(successor, rootDirectory)
  await nodes.moveLeadTo(successor, rootDirectory)
  await nodes.waitUntilHealthy()
  await nodes.replace(leader, rootDirectory)
  await nodes.waitUntilHealthy()

  const stopping = new AbortController()
  stack.defer(() => stopping.abort())
  const load = (async () => {
    while (!stopping.signal.aborted) await Promise.all([send(), send(), sleep(100)])
  })()
  for (const to of ['database', 'folder']) {
    let store = ''
    for (const point of Object.keys(killPoints)) {
      store = await moveAndKill(nodes, to, point)
      t.diagnostic(`to the ${to}, killed ${point}: the messages are in the ${store}`)
      await send()
    }
    assert.equal(store, to)
  }
  stopping.abort()
  await load
  await nodes.waitUntilHealthy()
  const audit = await startConsumer('audit')
  await eventually(async () =>
    assert.deepEqual([shop.seen.size, audit.seen.size], [sentCount, sentCount]),
  )
  const [stored] = await nodes.api<{ messageTotal: number }[]>('GET /mq/topics')
  assert.equal(stored!.messageTotal, sentCount)
})
