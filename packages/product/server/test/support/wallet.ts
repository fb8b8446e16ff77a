/** An application with one row of money in SQLite, whose rollbacks a test can block. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { at, type SqlitePool } from '@settee/at/sqlite'
import { currentContext, type Clock } from '@settee/kit'
import { createTx, type Tx } from '@settee/tx'

export class Wallet {
  readonly #name: string
  readonly #file: string
  /** Another writer, outside global transactions. */
  readonly outside: DatabaseSync
  #running: { readonly tx: Tx; readonly pool: SqlitePool } | undefined

  constructor(stack: AsyncDisposableStack, name: string) {
    const folder = mkdtempSync(join(tmpdir(), 'settee-wallet-'))
    stack.defer(() => rmSync(folder, { recursive: true }))
    this.#name = name
    this.#file = join(folder, 'wallet.db')
    this.outside = stack.use(new DatabaseSync(this.#file, { timeout: 5000 }))
    this.outside.exec(`PRAGMA journal_mode = WAL;
      CREATE TABLE wallet (id INTEGER PRIMARY KEY, owner TEXT, money INTEGER, ceiling INTEGER,
        CHECK (money <= ceiling));
      INSERT INTO wallet VALUES (1, 'Ann', 1000, 9000)`)
    stack.defer(() => this.stop())
  }

  get money(): unknown {
    return this.outside.prepare('SELECT money FROM wallet').get()?.['money']
  }

  start(address: string, clock?: Clock): this {
    const options = { applicationId: this.#name, address, onWarning() {} }
    const tx = createTx({ ...options, ...(clock && { clock }) })
    this.#running = { tx, pool: at(tx, new DatabaseSync(this.#file)) }
    return this
  }

  async stop(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    await running?.tx.close()
    await running?.pool.end()
  }

  /** Takes 10 in a global transaction, runs `meanwhile`, and rolls back. Resolves to the xid. */
  async failDebit(meanwhile: () => unknown = () => {}): Promise<string> {
    const { tx, pool } = this.#running!
    let xid = ''
    const run = tx.run({ name: 'debit', timeoutMs: 3_600_000 }, async () => {
      xid = currentContext().xid!
      await pool.query('UPDATE wallet SET money = money - 10')
      await tx.outside(async () => meanwhile())
      throw new Error('the card of ann@example.com was declined')
    })
    await run.catch(() => {})
    return xid
  }

  /** Leaves a transaction whose rollback has stopped, because `sql` has changed its row. */
  blockRollback(sql = 'UPDATE wallet SET money = 955'): Promise<string> {
    return this.failDebit(() => this.outside.exec(sql))
  }
}
