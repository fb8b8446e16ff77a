/** The shop's application: purchases that charge at the bank, and loyalty points for its Java callers. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { fromContext, type AppContext } from '@settee/boot'
import { gatewayTcc, pendingActionDdl } from '@settee/gateway'
import { currentContext, isSetteeError, messageOf, runWithContext, Span } from '@settee/kit'
import { consume } from '@settee/mq'
import { client, serve } from '@settee/rpc'
import { createApp } from '@settee/server/internal/application'
import { postgresBarrierDdl, transactions } from '@settee/tx'
import pg from 'pg'
import {
  addresses,
  bankReceipts,
  customerCount,
  defineLoyalty,
  definePayments,
  ports,
} from './contracts.ts'

export interface Purchase {
  readonly order: string
  /** The unique id of the provider. */
  readonly provider: string
  readonly traceId: string
  readonly beganAt: number
  xid: string
  /** `committed`, or the code or message of the error. Empty while it runs. */
  outcome: string
}

const maxPurchaseCount = 20_000
const pauseMs = 50
const schema = `${postgresUndoLogDdl()}; ${postgresBarrierDdl()} ${pendingActionDdl('postgres')};
  CREATE TABLE purchases (id TEXT PRIMARY KEY, cents INT);
  CREATE TABLE awards (id SERIAL, order_id TEXT, step TEXT)`

export function createShop(poolOf: () => pg.Pool): Record<string, (request: never) => unknown> {
  const received: string[] = []
  let ctx: AppContext
  let workload: Workload
  return {
    createTables: async () => {
      await poolOf().query(schema)
    },
    async start({ argv }: { argv: string[] }) {
      const app = createApp({ name: 'order' })
        .use(consume(bankReceipts, (receipt) => void received.push(receipt)))
        .use(serveLoyalty(poolOf()))
      ctx = (await app.start({ argv })).context
    },
    startPurchases({ providers }: { providers: string[] }) {
      workload = new Workload(ctx, poolOf(), providers)
    },
    stopPurchases: () => workload.stop(),
    purchases: () => workload.purchases,
    receipts: () => received,
    /** Calls the gateway's port, because the registry does not list what is not exported. */
    call({ uniqueId, method, text }: { uniqueId: string; method: 'closeAccount'; text: string }) {
      const options = { addresses: [`${addresses.shop}:${ports.local}`] }
      return client(ctx, definePayments(uniqueId), options)[method](text)
    },
  }
}

function serveLoyalty(pool: pg.Pool): ReturnType<typeof serve> {
  const describe = (): string => {
    const { xid = null, caller } = currentContext()
    return JSON.stringify({ xid, caller: caller?.name })
  }
  const note =
    (step: string) =>
    (order: string, { db }: { db: pg.PoolClient }) =>
      db.query('INSERT INTO awards (order_id, step) VALUES ($1, $2)', [order, step]).then(describe)
  const handlers = fromContext((ctx) => {
    const award = gatewayTcc(ctx, pool, {
      try: note('try'),
      confirm: note('confirm'),
      cancel: note('cancel'),
    })
    return {
      award: award.try,
      confirmAward: award.confirm,
      cancelAward: award.cancel,
      describe,
      erase() {},
    }
  })
  return serve(defineLoyalty(''), handlers)
}

/** Each customer buys in a loop. The shop abandons every fourth purchase, and the bank declines some. */
class Workload {
  readonly purchases: Purchase[] = []
  readonly #loops: Promise<void>[]
  #isStopped = false

  constructor(ctx: AppContext, pool: pg.Pool, providers: readonly string[]) {
    const tx = transactions(ctx)
    const database = at(tx, new pg.Pool(pool.options))
    const clients = new Map(providers.map((one) => [one, client(ctx, definePayments(one))]))
    const buy = (purchase: Purchase, number: number, customer: string): Promise<void> =>
      tx.run({ name: 'purchase' }, async () => {
        const { order, provider } = purchase
        const cents = 1 + (number % 97)
        const account = number % 11 === 10 ? 'empty' : customer
        purchase.xid = currentContext().xid!
        await database.query('INSERT INTO purchases VALUES ($1, $2)', [order, cents])
        await clients.get(provider)!.charge({ order, account, cents: BigInt(cents) })
        if (number % 4 === 3) throw new Error('abandoned')
      })
    this.#loops = Array.from({ length: customerCount }, async (_, index) => {
      while (!this.#isStopped && this.purchases.length < maxPurchaseCount) {
        const number = this.purchases.length
        const traceId = randomBytes(16).toString('hex')
        const names = { order: `order-${number}`, provider: providers[number % providers.length]! }
        const purchase = { ...names, traceId, beganAt: Date.now(), xid: '', outcome: '' }
        const baggage = { tenant: 'listed-value', session: 'private-value' }
        this.purchases.push(purchase)
        purchase.outcome = await runWithContext({ span: new Span(traceId, '0'), baggage }, () =>
          buy(purchase, number, `customer-${index + 1}`),
        ).then(
          () => 'committed',
          (error: unknown) =>
            `${isSetteeError(error) ? error.code : ''} ${messageOf(error)}`.trim(),
        )
        await sleep(pauseMs)
      }
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }
}
