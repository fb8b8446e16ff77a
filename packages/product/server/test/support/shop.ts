/**
 * A small real load for the tests of the control plane: three applications with a SQLite database
 * each, whose transactions end, wait and fail as a test requires.
 */
import { at, type SqlitePool } from '@settee/at/sqlite'
import { runWithContext, type Clock } from '@settee/kit'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { createTx, type Tx } from '@settee/tx'
import { waitForLock } from './lock-waiter.ts'

export type RowOwner = 'account' | 'stock'

export interface PurchaseOptions {
  readonly name?: string
  /** The application that owns the second branch. Default account. */
  readonly owner?: RowOwner
  /** The row to change; two purchases with the same row conflict. Default 1, at most 10. */
  readonly row?: number
  /** Runs when both branches are registered and the transaction is still open. */
  readonly meanwhile?: (xid: string) => Promise<void> | void
  /** Rolls the purchase back with this reason. */
  readonly failure?: string
}

export interface TestShop {
  /** Resolves to the xid, whether it was committed or rolled back. */
  purchase(options?: PurchaseOptions): Promise<string>
  /** A purchase that is open until `finish` is called. */
  openPurchase(options?: PurchaseOptions): Promise<OpenPurchase>
  /**
   * Makes `xid` wait for a row that another transaction holds; resolves once the lock is granted.
   */
  waitForRow(xid: string, owner: RowOwner, row: number): Promise<boolean>
  /** Disconnects the application from the coordinator, as if its process had died. */
  kill(owner: RowOwner): Promise<void>
  restart(owner: RowOwner): void
  /** Changes a row outside any global transaction, so that the branch cannot be undone. */
  spoil(owner: RowOwner, row: number): void
  /** Returns the current amount in the row. */
  amountOf(owner: RowOwner, row: number): number
  close(): Promise<void>
}

export interface OpenPurchase {
  readonly xid: string
  finish(): Promise<string>
}

/** The timeout in ms; long enough that only the test ends a purchase, even on a slow machine. */
const timeoutMs = 60 * 60_000

interface Application {
  readonly tx: Tx
  readonly pool: SqlitePool
}

/**
 * @param address `host:port` of the coordinator.
 *
 * @param clock the clock of the applications. Default: the system clock.
 */
export function openTestShop(address: string, clock?: Clock): TestShop {
  const folder = mkdtempSync(join(tmpdir(), 'settee-shop-'))
  const fileOf = (applicationId: string): string => join(folder, `${applicationId}.db`)
  let nextOrder = 1

  function open(applicationId: string): Application {
    const tx = createTx({ applicationId, address, onWarning: () => {}, ...(clock && { clock }) })
    return { tx, pool: at(tx, new DatabaseSync(fileOf(applicationId))) }
  }

  execute(fileOf('order'), 'CREATE TABLE orders (id INTEGER PRIMARY KEY, amount INTEGER)')
  for (const owner of ['account', 'stock']) execute(fileOf(owner), itemsSchema)
  const order = open('order')
  const owners = { account: open('account'), stock: open('stock') }

  async function purchase(options: PurchaseOptions = {}): Promise<string> {
    const { name = 'purchase', owner = 'account', row = 1, meanwhile, failure } = options
    let xid = ''
    const run = order.tx.run({ name, timeoutMs }, async () => {
      xid = order.tx.currentXid()!
      await order.pool.query('INSERT INTO orders VALUES ($1, $2)', [nextOrder++, 10])
      await owners[owner].pool.query('UPDATE items SET amount = amount - 10 WHERE id = $1', [row])
      await meanwhile?.(xid)
      if (failure !== undefined) throw new Error(failure)
    })
    await run.catch((error: unknown) => {
      if (failure === undefined) throw error
    })
    return xid
  }

  return {
    purchase,
    openPurchase(options = {}) {
      const admission = Promise.withResolvers<void>()
      const opened = Promise.withResolvers<OpenPurchase>()
      const finished = purchase({
        ...options,
        meanwhile: (xid) => {
          opened.resolve({ xid, finish: () => (admission.resolve(), finished) })
          return admission.promise
        },
      })
      finished.catch(opened.reject)
      return opened.promise
    },
    waitForRow: (xid, owner, row) =>
      waitForLock({
        address,
        xid,
        resourceId: `jdbc:sqlite:${fileOf(owner)}`,
        lockKey: `items:${row}`,
      }),
    kill: (owner) => close(owners[owner]),
    restart(owner) {
      owners[owner] = open(owner)
    },
    spoil: (owner, row) =>
      runWithContext({}, () =>
        execute(fileOf(owner), `UPDATE items SET amount = 1 WHERE id = ${row}`),
      ),
    amountOf(owner, row) {
      const database = new DatabaseSync(fileOf(owner))
      const found = database.prepare('SELECT amount FROM items WHERE id = ?').get(row)
      database.close()
      return Number(found?.['amount'])
    },
    async close() {
      await Promise.all([order, owners.account, owners.stock].map(close))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

const itemsSchema = `CREATE TABLE items (id INTEGER PRIMARY KEY, amount INTEGER);
  INSERT INTO items VALUES ${Array.from({ length: 10 }, (_, i) => `(${i + 1}, 1000)`).join(', ')}`

async function close({ tx, pool }: Application): Promise<void> {
  await tx.close()
  await pool.end()
}

function execute(file: string, sql: string): void {
  const database = new DatabaseSync(file)
  database.exec(sql)
  database.close()
}
