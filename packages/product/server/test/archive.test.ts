/** The archives of transactions and sagas, through the API of a real control plane. */
import assert from 'node:assert/strict'
import { glob, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { zstdDecompressSync } from 'node:zlib'
import type { RunningApp } from '@settee/boot'
import type { Incident, TimelineEntry } from '@settee/boot/internal/api'
import { ask } from '@settee/test-support/http-client'
import { sagas } from '@settee/saga'
import type { SagaDetail, SagaView } from '@settee/saga/internal/api'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createTx } from '@settee/tx'
import type { TransactionDetail, TransactionPage } from '@settee/tx/internal/api'
import { workflows } from '@settee/workflow'
import { createControlPlane } from '../src/index.ts'
import { countdown, createFolder, purchase, refund, review } from './support/archive.ts'
import { archivingIn, startWorker } from './support/archive.ts'
import { call, listenerAddressOf } from './support/nodes.ts'

const keys = [1, 2, 3, 4, 5, 6].map((number) => `order-${number}`)
const get = (plane: RunningApp, path: string) => ask(listenerAddressOf(plane), `/api/v1${path}`)
const find = (plane: RunningApp, key: string) =>
  call<TimelineEntry[]>(plane, `GET /system/find?key=${key}`)

/** Follows `next` through all pages of a list. */
async function listAll<Item>(plane: RunningApp, path: string): Promise<Item[]> {
  const all: Item[] = []
  for (let before = ''; ;) {
    const { items, next } = await call<{ items: Item[]; next: string | null }>(
      plane,
      `GET ${path}${before}`,
    )
    all.push(...items)
    if (next === null) return all
    before = `&before=${next}`
  }
}

const listKeys = async (plane: RunningApp, query = '') =>
  (await listAll<TransactionDetail>(plane, `/tx/transactions?limit=2&${query}`)).map(
    ({ key }) => key,
  )
const listIds = async (plane: RunningApp, query: string) =>
  (await listAll<SagaView>(plane, `/saga/sagas?${query}`)).map(({ id }) => id)

test('transactions that have left the memory are listed, shown and found after a restart', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await createFolder(stack)
  const first = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  const [, xid] = await purchase(first, keys.slice(0, 2))
  const live = await call<TransactionDetail>(first, `GET /tx/transactions/${xid}`)
  await until(() => Date.now() > live.endedAt! + 1)
  const middle = new Date(live.endedAt! + 1).toJSON()
  await purchase(first, keys.slice(2))
  await first.stop()
  const plane = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  assert.deepEqual(await call(plane, `GET /tx/transactions/${xid}`), { ...live, isArchived: true })
  for (const [query, expected] of [
    ['', keys],
    ['since=1h&name=purchase&application=shop', keys],
    [`until=${middle}`, keys.slice(0, 2)],
    [`since=${middle}`, keys.slice(2)],
    ['state=rolledBack', ['order-2']],
    ['key=order-1', ['order-1']],
    ['text=der-3', ['order-3']],
    [`text=:${xid!.split(':')[2]}`, ['order-2']],
    ['key=order', []],
    ['application=stock', []],
  ] as const) {
    assert.deepEqual(await listKeys(plane, query), expected.toReversed(), query)
  }
  for (const key of ['order-2', xid!])
    assert.ok((await find(plane, key)).some(({ why }) => why.includes('sold out')))
  for (const query of ['since=yesterday', 'since=2027-01-04T08:00', 'since=1h&until=2h'])
    assert.equal((await get(plane, `/tx/transactions?${query}`)).status, 400, query)
})

test('sagas that the scheduler has dropped are in one list with the open and recent ones', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await createFolder(stack)
  const first = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  const worker = await startWorker(stack, first)
  const client = sagas(worker.context)
  await client.start(refund, { cents: -(2n ** 60n) }, { id: 'first' })
  await assert.rejects(client.result(refund, 'first'))
  const live = await call<SagaDetail>(first, 'GET /saga/sagas/refund/first')
  // Their inputs exceed the scheduler's history of 8 MiB.
  const ids = Array.from({ length: 270 }, (_, i) => `r-${i}`)
  for (const id of ['open-1', 'open-2']) await client.start(review, '', { id })
  const input = { cents: 1n, note: 'x'.repeat(30_000) }
  await Promise.all(ids.map((id) => client.start(refund, input, { id })))
  await until(async () => (await listIds(first, 'only=open&limit=500')).length === 2)
  await worker.stop()
  await first.stop()
  const plane = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  const { drawing, ...archived } = await call<SagaDetail>(plane, 'GET /saga/sagas/refund/first')
  // Log lines are kept only until the restart.
  assert.deepEqual(archived, { ...live, isArchived: true, workerCount: 0, log: [] })
  assert.deepEqual(drawing, await call(plane, 'GET /saga/definitions/refund'))
  const all = await listIds(plane, 'limit=100')
  assert.deepEqual([all.slice(0, 2), all.at(-1)], [['open-1', 'open-2'], 'first'])
  assert.deepEqual(all.slice(2, -1).sort(), ids.toSorted())
  assert.deepEqual(await listIds(plane, 'limit=1&text=i&app=billing'), ['first'])
  assert.deepEqual(await listIds(plane, 'limit=1&saga=review&since=1s'), ['open-1', 'open-2'])
  assert.deepEqual(await listIds(plane, 'only=compensated&saga=refund@1'), ['first'])
  assert.deepEqual(await listIds(plane, 'until=1h'), [])
  assert.ok((await find(plane, 'first')).some(({ message }) => message === 'saga compensated'))
})

test('archives of version 1 open, and an id that is used again keeps its earlier saga', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(
    stack,
    createControlPlane(),
    archivingIn(await createFolder(stack, true)),
  )
  assert.deepEqual(await listKeys(plane, 'text=order'), keys.toReversed())
  const earlier = await call<SagaDetail>(plane, 'GET /saga/sagas/refund/order-2')
  assert.deepEqual([earlier.status, earlier.input], ['compensated', '{ cents: -5n }'])
  assert.deepEqual(await listIds(plane, 'saga=review&only=succeeded'), ['order-1'])
  const client = sagas((await startWorker(stack, plane)).context)
  await client.start(refund, { cents: 5n }, { id: 'order-2' })
  await client.result(refund, 'order-2')
  const statusOf = async (query: string) =>
    (await call<SagaDetail>(plane, `GET /saga/sagas/refund/order-2${query}`)).status
  assert.equal(await statusOf(''), 'succeeded')
  assert.equal(await statusOf(`?startedAt=${earlier.startedAt}`), 'compensated')
  assert.deepEqual(await listIds(plane, 'id=order-2&limit=1'), ['order-2', 'order-2'])
  const endings = (await find(plane, 'order-2')).filter(({ kind }) => kind === 'saga')
  assert.equal(endings.length, 2)
})

test('a damaged archive is an incident and "unreadable", and transactions go on', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await createFolder(stack, true)
  const plane = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  const { items } = await call<TransactionPage>(plane, 'GET /tx/transactions?key=order-1')
  const path = join(dir, 'archive/tx/block-0000000001.bin')
  await writeFile(path, (await readFile(path)).subarray(0, -9))
  const show = () => get(plane, `/tx/transactions/${items[0]!.xid}`)
  const incidents = () => call<Incident[]>(plane, 'GET /system/incidents')
  assert.match((await show()).text, /SETTEE_JOURNAL_ARCHIVE_UNREADABLE.*block-0+1\.bin/)
  assert.equal((await incidents())[0]?.kind, 'archiveUnreadable')
  assert.ok((await find(plane, 'order-1')).some(({ kind }) => kind === 'archiveIncomplete'))
  await purchase(plane, keys.slice(2))
  const page = await call<TransactionPage>(plane, 'GET /tx/transactions')
  assert.deepEqual([page.items.length, page.archive!.gaps[0]?.kind], [4, 'unreadable'])
  await rm(path)
  assert.equal((await show()).status, 404)
  assert.deepEqual(await incidents(), [])
})

test('erased data is gone from memory and from the files, also after a replay', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await createFolder(stack, true)
  const first = await startControlPlane(stack, createControlPlane(), archivingIn(dir))
  const worker = await startWorker(stack, first)
  const client = sagas(worker.context)
  const input = { cents: 7n, note: 'Ada Lovelace' }
  await client.start(refund, input, { id: 'order-2' })
  await client.result(refund, 'order-2')
  await client.start(review, 'Grace', { id: 'open' })
  const flows = workflows(worker.context)
  await flows.start(countdown, 1, { id: 'c' })
  await flows.result(countdown, 'c')
  const [, xid] = await purchase(first, keys.slice(0, 2))
  const post = (path: string) =>
    ask(listenerAddressOf(first), `/api/v1${path}/erase`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{"by":"ada"}',
    })
  assert.match((await post('/saga/sagas/review/open')).text, /SETTEE_SAGA_CONFLICT.*still open/)
  assert.equal((await post('/saga/sagas/refund/unknown')).status, 404)
  assert.equal((await post('/tx/transactions/a:1:2')).status, 404)
  const tx = stack.adopt(
    createTx({ applicationId: 'shop', address: listenerAddressOf(first, 'tx') }),
    (one) => one.close(),
  )
  await tx.run({ name: 'open' }, async () => {
    const path = `/tx/transactions/${tx.currentXid()}`
    assert.match((await tx.outside(() => post(path))).text, /SETTEE_TX_ERASE_REFUSED/)
  })
  const before = await call<SagaDetail>(first, 'GET /saga/sagas/refund/order-2')
  assert.match(await readArchiveTexts(dir, 'saga'), /no such amount/)
  for (const path of [
    '/saga/sagas/refund/order-2',
    '/workflow/workflows/countdown/c',
    `/tx/transactions/${xid}`,
  ])
    assert.equal((await post(path)).status, 200)
  await assert.rejects(client.result(refund, 'order-2'), {
    code: 'SETTEE_SAGA_NOT_FOUND',
    message: /erased/,
  })
  await assert.rejects(flows.result(countdown, 'c'), { message: /erased/ })
  await flows.start(countdown, 1, { id: 'c' })
  await client.start(refund, input, { id: 'order-2' })
  const check = async (plane: RunningApp): Promise<void> => {
    const after = await call<SagaDetail>(plane, 'GET /saga/sagas/refund/order-2')
    const entries = before.entries.map((entry) => ({ ...entry, result: '' }))
    assert.deepEqual(
      { ...after, workerCount: 1 },
      { ...before, input: '(erased)', isErased: true, entries },
    )
    assert.doesNotMatch((await get(plane, `/tx/transactions/${xid}`)).text, /sold out/)
    assert.match((await get(plane, '/workflow/workflows/countdown/c')).text, /"isErased":true/)
    const texts = (await readArchiveTexts(dir, 'saga')) + (await readArchiveTexts(dir, 'workflow'))
    assert.match(texts, /order-2.*countdown/s)
    assert.doesNotMatch(texts, /Lovelace|no such amount/)
    const { text: changes } = await get(plane, '/system/changes')
    assert.match(changes, /erased the data of saga/)
    assert.doesNotMatch(changes, /Lovelace/)
  }
  await check(first)
  await worker.stop()
  await first.stop()
  await check(await startControlPlane(stack, createControlPlane(), archivingIn(dir)))
})

/** Returns the texts of all blocks, which are the first compressed section of each file. */
async function readArchiveTexts(dir: string, name: string): Promise<string> {
  const paths = await Array.fromAsync(glob(join(dir, 'archive', name, 'block-*.bin')))
  const files = await Promise.all(paths.map((path) => readFile(path)))
  return files
    .map((file) => zstdDecompressSync(file.subarray(96, 96 + file.readUInt32LE(84))))
    .join()
}
