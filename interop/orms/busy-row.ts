/** What docs/guides/orms.md promises of an ORM's own transactions on a row that others want too. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { retryOnLockConflict } from '@settee/at/postgres'
import { barrier, rollbackOf, type BarrierDatabase, type Tx } from '@settee/tx'
import type { TestDatabase } from '../src/harness-databases.ts'

export interface BusyOrm<Local = unknown> extends BarrierDatabase<Local> {
  /** Adds to Ann's money with the ORM's query builder. */
  add(local: Local, amount: number): PromiseLike<unknown>
}

const outside = AsyncLocalStorage.snapshot() as <Result>(work: () => Result) => Result

/** @param orm on a wrapped pool, on which Ann has 101.05. */
export async function checkBusyRow(tx: Tx, orm: BusyOrm, database: TestDatabase): Promise<void> {
  const moneyOfAnn = async (): Promise<unknown> =>
    (await database.query("SELECT money FROM account WHERE owner = 'Ann'"))[0]!['money']
  const take = (amount: number): Promise<unknown> =>
    Promise.resolve(
      orm.transaction(async (local) => {
        await orm.add(local, -amount)
      }),
    )

  const purchases = Array.from({ length: 8 }, () =>
    tx.run({ name: 'purchase', timeoutMs: 120_000 }, async () => {
      await take(1)
      await sleep(150)
    }),
  )
  await Promise.all(purchases)
  assert.equal(await moneyOfAnn(), '93.05')

  // This row is held until a second purchase has changed it too, and must then give way.
  const once = barrier(orm)
  const refund = (): Promise<unknown> => once('refund 1', (local) => orm.add(local, 5))
  let others: Promise<unknown> | undefined
  const failure = await tx
    .run({ name: 'fails', timeoutMs: 120_000 }, async () => {
      await take(50)
      const { promise, resolve } = Promise.withResolvers<void>()
      const attempt = () =>
        orm.transaction(async (local) => {
          await orm.add(local, -2)
          resolve()
        })
      others = outside(() => tx.run({ name: 'second' }, () => retryOnLockConflict(attempt)))
      await promise
      throw new Error('the other service refused')
    })
    .catch((error: unknown) => error)
  await others
  assert.equal(rollbackOf(failure)?.status, 'finished')
  assert.equal(await moneyOfAnn(), '91.05')

  // A consumer's refund, outside of global transactions, beside a purchase that rolls back.
  const beside = await tx
    .run({ name: 'fails', timeoutMs: 120_000 }, async () => {
      await take(50)
      others = outside(() => retryOnLockConflict(refund))
      await sleep(150)
      throw new Error('the other service refused')
    })
    .catch((error: unknown) => error)
  await others
  await refund()
  assert.equal(rollbackOf(beside)?.status, 'finished')
  assert.equal(await moneyOfAnn(), '96.05')
}
