/** A real coordinator, and services that a test starts and stops. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createTx, runWithXid, type Tx } from '@settee/tx'
import { txMessageCatalog } from '@settee/tx/internal/resource'
import { createTxServer, type TxServer } from '@settee/tx/internal/server'

export interface Pool {
  query(sql: string): PromiseLike<unknown>
  end(): Promise<unknown>
}

export interface Services {
  readonly coordinator: TxServer
  readonly manager: Tx
  /** Resolves when the coordinator knows the pools that `open` has wrapped. */
  start<Opened>(name: string, open: (tx: Tx) => Opened): Promise<{ tx: Tx; pool: Awaited<Opened> }>
  /** Changes an account, by default the first, in a transaction that stays open. */
  change(pool: Pick<Pool, 'query'>, accountId?: number): Promise<string>
  /** Waits until an attempt has failed with the message `code`. */
  expectWaiting(xid: string, code?: string): Promise<void>
  expectEnd(xid: string): Promise<void>
}

export const schema =
  'CREATE TABLE account (id INT NOT NULL PRIMARY KEY, balance INT); INSERT INTO account VALUES (1, 1)'

export async function startServices(t: TestContext): Promise<Services> {
  const coordinator = createTxServer({
    port: 0,
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
    phaseTwo: { retry: { minMs: 20, maxMs: 100 }, cleanUpPeriodMs: 0 },
  })
  await coordinator.start()
  onCleanUp(t, () => coordinator.stop())
  const connect = (applicationId: string): Tx => {
    const tx = createTx({ applicationId, address: coordinator.address })
    onCleanUp(t, () => tx.close())
    return tx
  }
  const manager = connect('shop')
  const lastErrorOf = (xid: string): string =>
    coordinator.state.transactions.get(xid)?.branches[0]?.lastError ?? ''
  const waitFor = (xid: string, condition: () => boolean): Promise<void> =>
    until(condition).then(
      () => {},
      () => assert.fail(`the last error is "${lastErrorOf(xid)}"`),
    )
  return {
    coordinator,
    manager,
    async start(name, open) {
      const tx = connect(name)
      const pool = await open(tx)
      tx.resources.connect!()
      await tx.resources.port.isLockable('', 'none', 'none:1')
      return { tx, pool }
    },
    async change(pool, accountId = 1) {
      const xid = await manager.begin({ name: 'purchase', timeoutMs: 600_000 })
      await runWithXid(xid, async () => {
        await pool.query(`UPDATE account SET balance = 9 WHERE id = ${accountId}`)
      })
      return xid
    },
    expectWaiting: (xid, code = 'database.other') =>
      waitFor(xid, () => txMessageCatalog.identify(lastErrorOf(xid))?.code === code),
    expectEnd: (xid) => waitFor(xid, () => !coordinator.state.transactions.has(xid)),
  }
}

/** Ends the pool after the test, unless the test has ended it. */
export function own<Owned extends Pick<Pool, 'end'>>(t: TestContext, pool: Owned): Owned {
  onCleanUp(t, () => pool.end().catch(() => {}))
  return pool
}
