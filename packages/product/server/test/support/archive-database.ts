/** The archive of a real cluster in its database: the views, the manual's SQL, and erasure. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Incident } from '@settee/boot/internal/api'
import { TestCluster } from '@settee/test-support/test-cluster'
import { withBusinessKey } from '@settee/kit'
import { sagas } from '@settee/saga'
import type { SagaDetail } from '@settee/saga/internal/api'
import { until } from '@settee/test-support/until'
import { createTx, tcc } from '@settee/tx'
import type { TransactionDetail, TransactionPage } from '@settee/tx/internal/api'
import { workflows } from '@settee/workflow'
import type { WorkflowDetail } from '@settee/workflow/internal/api'
import { createControlPlane } from '../../src/index.ts'
import { countdown, createFolder, purchase, refund, review, startWorker } from './archive.ts'
import { testAttributesInDatabase } from './attributes.ts'
import { call, listenerAddressOf, quiet, startPair } from './nodes.ts'

export interface TestDatabase {
  readonly url: string
  readonly isPostgres: boolean
  /** Runs a statement as an administrator, and returns each row as a list. */
  readonly sql: (text: string) => Promise<unknown[][]>
}

const manual = readFileSync(
  new URL('../../../../../docs/reference/monitoring/archive.md', import.meta.url),
  'utf8',
)
const settings = {
  ...quiet,
  'tx.history': '1',
  'tx.archive-age': 'forever',
  'saga.archive-age': 'forever',
}
const erased =
  "WHERE cluster = 'settee' AND erased_at IS NOT NULL AND input IS NULL AND result IS NULL"
const cents = 2n ** 63n - 1n
const toText = (rows: unknown[][]): string => rows.map((row) => row.join(' ')).join(', ')

export function testArchiveInDatabase(database: TestDatabase): void {
  testSharedArchive(database)
  testOtherSources(database)
  testAttributesInDatabase(database)
}

function testSharedArchive(database: TestDatabase): void {
  test('two nodes share one archive, which SQL reads and an operator erases from', async () => {
    await using stack = new AsyncDisposableStack()
    const nodes = stack.use(new TestCluster(database.url, createControlPlane()))
    const sql = async (text: string) =>
      toText(await database.sql(text.replaceAll("'settee'", `'${nodes.name}'`)))
    const [first, second] = await startPair(nodes, settings)
    const [, xid] = await purchase(first, ['order-1', 'order-2', 'order-3'])
    await purchaseWithBranch(first)
    await runSagasAndWorkflow(stack, first)
    await first.stop()
    await nodes.leader()
    const count = "SELECT count(*) FROM settee_sagas WHERE cluster = 'settee'"
    await until(async () => (await sql(count).catch(String)) === '2')
    await until(
      async () => (await sql(count.replace('sagas', 'transactions')).catch(String)) === '4',
    )
    await until(async () => (await sql(count.replace('sagas', 'workflows')).catch(String)) === '2')
    await checkExamples(database, sql)
    await checkViews(database, sql)
    const show = () => call<TransactionDetail>(second, `GET /tx/transactions/${xid}`)
    const { endedAt, isArchived } = await show()
    const ms = database.isPostgres
      ? 'round(extract(epoch FROM ended_at) * 1000)'
      : "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', ended_at) DIV 1000"
    const row = "FROM settee_transactions WHERE cluster = 'settee' AND business_key = 'order-2'"
    assert.deepEqual(
      [await sql(`SELECT xid, ${ms} ${row}`), isArchived],
      [`${xid} ${endedAt}`, true],
    )

    await call(second, `POST /tx/transactions/${xid}/erase`, {})
    await call(second, 'POST /saga/sagas/refund/refund-2/erase', {})
    assert.equal(await sql(`SELECT reason ${row} AND erased_at >= ended_at`), '(erased)')
    assert.equal((await show()).reason, '(erased)')
    assert.equal(
      await sql(`SELECT id, status, reason FROM settee_sagas ${erased}`),
      'refund-2 compensated (erased)',
    )
    await checkWorkflowErasure(second, sql)
    for (const table of ['tx', 'saga', 'workflow', 'part']) {
      const stored = await sql(`SELECT * FROM settee_archive_${table} WHERE cluster = 'settee'`)
      assert.doesNotMatch(stored, /sold out|no such amount|Lovelace/)
    }
    const incidents = await call<Incident[]>(second, 'GET /system/incidents')
    assert.deepEqual(
      incidents.filter(({ module }) => module !== 'mq'),
      [],
    )
  })
}

function testOtherSources(database: TestDatabase): void {
  test('a saga that was evicted is archived whole, and earlier files are imported', async () => {
    await using stack = new AsyncDisposableStack()
    const nodes = stack.use(new TestCluster(database.url, createControlPlane()))
    const sql = async (text: string) =>
      toText(await database.sql(`${text} WHERE cluster = '${nodes.name}'`))
    const leader = await nodes.start(0, { ...settings, 'job.evict-after': '1ms' })
    await purchase(leader, ['order-7'])
    await abandonEvictedSaga(stack, leader, () => sql('SELECT count(*) FROM settee_row'))
    const row = await until(
      async () =>
        (await sql('SELECT status, input FROM settee_sagas').catch(() => '')) || undefined,
    )
    assert.match(row, /^abandoned "?evicted input"?$/)
    const data = await createFolder(stack, true)
    const follower = await nodes.start(1, { ...settings, data })
    stack.defer(() => follower.stop())
    const list = () => call<TransactionPage>(leader, 'GET /tx/transactions')
    await until(async () => (await list()).archive!.count === 8)
    const { items, archive } = await list()
    assert.deepEqual(
      [new Set(items.map(({ xid }) => xid)).size, archive!.gaps, archive!.isShared],
      [8, [], true],
    )
  })
}

/** The saga ends while its input is only in the table of waiting work. */
async function abandonEvictedSaga(
  stack: AsyncDisposableStack,
  node: RunningApp,
  countRows: () => Promise<string>,
): Promise<void> {
  const worker = await startWorker(stack, node)
  await sagas(worker.context).start(review, 'evicted input', { id: 'waiting' })
  await until(async () => Number(await countRows().catch(() => 0)) > 0)
  await worker.stop()
  await call(node, 'POST /saga/sagas/review/waiting/abandon', { withoutCompensation: true })
}

async function checkWorkflowErasure(
  node: RunningApp,
  sql: (text: string) => Promise<string>,
): Promise<void> {
  const workflow = '/workflow/workflows/countdown/countdown-1'
  const showFirst = () => call<WorkflowDetail>(node, `GET ${workflow}?generation=0`)
  assert.deepEqual(
    (await showFirst()).steps.map(({ step }) => step),
    ['tick#1'],
  )
  await call(node, `POST ${workflow}/erase`, {})
  const { status, isErased, input, steps } = await showFirst()
  assert.deepEqual([status, isErased, input, steps], ['continued', true, undefined, []])
  assert.equal(
    await sql(`SELECT status FROM settee_workflows ${erased} ORDER BY generation`),
    'continued, succeeded',
  )
}

async function purchaseWithBranch(node: RunningApp): Promise<void> {
  const tx = createTx({ applicationId: 'shop', address: listenerAddressOf(node, 'tx') })
  const pay = tcc(tx, { name: 'bank', try() {}, confirm() {}, cancel() {} })
  await withBusinessKey('order-9', () => tx.run({ name: 'purchase' }, () => pay({})))
  await until(
    async () =>
      (await call<TransactionPage>(node, 'GET /tx/transactions?key=order-9')).items[0]!.endedAt,
  )
  await tx.close()
}

async function runSagasAndWorkflow(stack: AsyncDisposableStack, node: RunningApp): Promise<void> {
  const worker = await startWorker(stack, node)
  const client = sagas(worker.context)
  await client.start(refund, { cents, note: 'NUL \0 and half \ud800' }, { id: 'refund-1' })
  await client.start(refund, { cents: -1n, note: 'Ada Lovelace' }, { id: 'refund-2' })
  await client.result(refund, 'refund-1')
  await assert.rejects(client.result(refund, 'refund-2'))
  assert.match((await call<SagaDetail>(node, 'GET /saga/sagas/refund/refund-2')).input, /Lovelace/)
  await workflows(worker.context).start(countdown, 1, { id: 'countdown-1' })
  await workflows(worker.context).result(countdown, 'countdown-1')
  await worker.stop()
}

async function checkExamples(
  { isPostgres }: TestDatabase,
  sql: (text: string) => Promise<string>,
): Promise<void> {
  const examples = Array.from(manual.matchAll(/```sql\n(.*?)```/gs), ([, text]) => text!).filter(
    (text) => !text.startsWith(isPostgres ? '-- MySQL' : '-- PostgreSQL'),
  )
  const results: string[] = []
  for (const example of examples) results.push((await sql(example)).replaceAll('"', ''))
  assert.match(results.shift()!, /^purchase rolledBack .*sold out/)
  assert.deepEqual(results, [
    'purchase committed 3, purchase rolledBack 1',
    'TCC bank PhaseTwo_Committed',
    'reserve succeeded, pay failed, reserve!undo succeeded',
    '0 continued 1 , 1 succeeded 0 done by Lovelace',
    String(cents),
  ])
}

/** Each view has exactly the columns that the manual lists, and refuses every change. */
async function checkViews(
  { isPostgres }: TestDatabase,
  sql: (text: string) => Promise<string>,
): Promise<void> {
  const rows = [...manual.matchAll(/^- `(settee_\w+)` has one row for each [^:]+:(.*)$/gm)]
  assert.ok(rows.length === 9)
  for (const [, view, text] of rows) {
    const columns = Array.from(
      text!.replaceAll(/\(.*?\)/g, '').matchAll(/`(\w+)`/g),
      ([, name]) => name,
    )
    const schema = isPostgres ? 'current_schema()' : 'DATABASE()'
    const listColumns = () =>
      sql(`SELECT column_name FROM information_schema.columns
        WHERE table_schema = ${schema} AND table_name = '${view}' ORDER BY ordinal_position`)
    assert.equal(
      await until(async () => (await listColumns()) || undefined),
      ['cluster', ...columns].join(', '),
    )
    await sql(`SELECT * FROM ${view} WHERE cluster = 'settee'`)
    for (const change of [
      `DELETE FROM ${view} WHERE cluster = 'settee'`,
      `UPDATE ${view} SET cluster = 'other' WHERE cluster = 'settee'`,
      `INSERT INTO ${view} (cluster) VALUES ('settee')`,
    ])
      await assert.rejects(
        sql(change),
        /cannot .* view|not (updatable|insertable)|join view|prevents operation/i,
        change,
      )
  }
}
