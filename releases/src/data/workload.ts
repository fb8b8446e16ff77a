/** The work that a data fixture holds, finished and unfinished, in every service. */
import { currentContext, jobs, producer, sagas, withBusinessKey } from 'settee'
import { eventually, type Api } from '../processes.ts'
import { credentials, invoice, paid, payout, type Shop } from './shop.ts'

const farFuture = new Date('2120-01-01')
const why = 'fixture'

/** Long enough for the backup and the kill, and short enough for a test to wait for it. */
const openTimeoutMs = 20_000

/** Stores what operators configure. Resolves with the password of the new user `ada`. */
export async function configure(api: Api): Promise<string> {
  const post = <Body>(path: string, fields = {}) => api<Body>(`POST ${path}`, { why, ...fields })
  await post('/mq/topics/paid/groups/shipping/subscribe')
  const values = { 'shop.limit': '3', 'shop.key': credentials.bankKey }
  // The control plane accepts these settings once the application has declared them.
  await eventually(() => post('/config/applications/shop/set', { values }))
  await post('/config/documents/notes.yaml/publish', {
    content: 'greeting: 你好',
    group: 'DEFAULT_GROUP',
  })
  await post('/job/calendars/bank', { values: { except: ['sat', 'sun', '12-25'] } })
  const nightly = { app: 'billing', cron: '0 2 * * *', timeZone: 'Asia/Shanghai', calendar: 'bank' }
  await post('/job/jobs/settle/declare', { values: nightly })
  await post('/job/jobs/settle/pause')
  await post('/job/jobs/report/declare', { values: { app: 'reports', handler: 'report' } })
  const tables = { orders: { key: 'user_id', type: 'integer', hash: ['a', 'b'] } }
  await post('/sharding/rules/shop', { values: { name: 'shop', shards: ['a', 'b'], tables } })
  const condition = 'rate(shop_refunds_total[5m]) > 2'
  await api('PUT /alerts/rules/refunds', { condition, severity: 'critical', missing: 'ignore' })
  await api('PUT /alerts/quiets/night', { hours: '22:00-07:00', timeZone: 'Asia/Shanghai' })
  await post('/access/rules/ledger', { values: { topics: { ledger: { send: ['billing'] } } } })
  const denial = { topics: { 'orders.paid': { consume: ['*', '!reports'] } } }
  await post('/access/rules/orders', { values: denial })
  // The first token also stores the revocation of proofs that do not expire.
  await post('/access/tokens', { service: 'billing' })
  const stolen = await post<{ id: string }>('/access/tokens', { service: 'reports' })
  await post(`/access/tokens/${stolen.id}/revoke`)
  await post(`/access/certificates/${'ab'.repeat(32)}/revoke`)
  return (await post<{ password: string }>('/login/users/ada/add', { role: 'operator' })).password
}

/** The work before the restart; in a cluster fixture it ends up in snapshots. Resolves with xids. */
export async function runEarlyWork(shop: Shop): Promise<Record<string, string>> {
  shop.file.exec(`CREATE TABLE account (id TEXT PRIMARY KEY, balance INTEGER);
    INSERT INTO account VALUES ('failed', 100), ('committing', 100), ('aborting', 100), ('open', 100)`)
  const { send } = producer(shop.context)
  await send(paid, { id: 'order-1' }, { keys: ['order-1'], tag: 'card', orderKey: 'ada' })
  await send(paid, { id: 'order-dead' }, { keys: ['order-dead'] })
  await send(paid, { id: 'order-late' }, { id: 'late', deliverAt: farFuture })
  const { enqueue } = jobs(shop.context)
  await enqueue(invoice, { id: 'order-dead' })
  await enqueue(invoice, { id: 'order-late' }, { at: farFuture })
  await sagas(shop.context).start(payout, { cents: 500 }, { id: 'payout-1' })
  return {
    failed: await transact(shop, 'failed', async () => {
      throw new Error('no stock')
    }),
    committing: await transact(shop, 'committing', () => shop.reserve({ id: 'seat-1' })),
    aborting: await transact(shop, 'aborting', async () => {
      await shop.reserve({ id: 'seat-2' })
      throw new Error('no payment')
    }),
  }
}

/** The work after the restart, which is only in the logs. */
export async function runLateWork(api: Api, shop: Shop): Promise<void> {
  const flow = '[{"resource":"shop.Account:1.0.debit","count":100}]'
  const values = { 'shop.limit': '7', 'guard.flow': flow }
  await eventually(() => api('POST /config/applications/shop/set', { why, values }))
  await producer(shop.context).send(paid, { id: 'order-2' }, { keys: ['order-2'], orderKey: 'ada' })
  await api('POST /job/jobs/report/run', { why })
}

/** Begins a transaction with a row and a message, and never ends it. Resolves with its xid. */
export function leaveTransactionOpen(shop: Shop): Promise<string> {
  return new Promise((resolve, reject) => {
    const work = async (): Promise<void> => {
      await producer(shop.context).send(paid, { id: 'order-open' })
      resolve(currentContext().xid!)
      await new Promise(() => {})
    }
    transact(shop, 'open', work, openTimeoutMs).catch(reject)
  })
}

/** Takes 30 from the account `name`, and then runs `work`. Resolves with the xid. */
async function transact(
  { tx, database }: Shop,
  name: string,
  work: () => Promise<unknown>,
  timeoutMs = 60_000,
): Promise<string> {
  let xid: string | undefined
  const run = async (): Promise<void> => {
    await database.query('UPDATE account SET balance = balance - 30 WHERE id = $1', [name])
    xid = currentContext().xid
    await work()
  }
  await withBusinessKey(`order-${name}`, () => tx.run({ name, timeoutMs }, run)).catch((error) => {
    // Some of these transactions fail on purpose; the writer checks their recorded states.
    if (xid === undefined) throw error
  })
  return xid!
}
