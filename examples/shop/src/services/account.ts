/**
 * Manages the buyers' balances and charges their cards. If this service or the bank rejects a
 * payment, the stock change and the order of that purchase are rolled back.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { createApp, fromContext, serve } from 'settee'
import { accountContract } from '../contracts.ts'
import { openDatabase } from '../database.ts'
import { shopError } from '../errors.ts'
import type { Queries } from '../queries.ts'
import { createPayment } from './payment.ts'

/** Each refund has a random key, so the audit would detect one that was booked twice. */
export const accountSchema = `
  CREATE TABLE accounts (
    user_id VARCHAR(64) NOT NULL PRIMARY KEY,
    balance INTEGER NOT NULL
  );
  CREATE TABLE account_entries (
    order_id VARCHAR(64) NOT NULL PRIMARY KEY,
    user_id VARCHAR(64) NOT NULL,
    amount INTEGER NOT NULL
  );
  CREATE TABLE refunds (
    refund_id VARCHAR(64) NOT NULL PRIMARY KEY,
    order_id VARCHAR(64) NOT NULL,
    amount INTEGER NOT NULL
  )`

export const account = createApp({ name: 'account' }).use(
  serve(
    accountContract,
    fromContext((ctx) => {
      const database = openDatabase(ctx)
      const pay = createPayment(ctx)
      return {
        debit: async ({ orderId, userId, amount, delayMs }, { signal }) => {
          await pay({ orderId, userId, amount })
          const balance = await database.transaction(async (local) => {
            const { rowCount } = await local.query(
              'UPDATE accounts SET balance = balance - $1 WHERE user_id = $2 AND balance >= $1',
              [amount, userId],
            )
            if (rowCount !== 1) {
              ctx.log.info(`user "${userId}" has less than ${amount} cents`, { userId, amount })
              throw shopError(
                'SHOP_NOT_ENOUGH_MONEY',
                `user "${userId}" cannot pay ${amount} cents`,
              )
            }
            await local.query('INSERT INTO account_entries VALUES ($1, $2, $3)', [
              orderId,
              userId,
              amount,
            ])
            return readBalance(local, userId)
          })
          // The debit is already committed locally. If the purchase times out, the global rollback
          // restores the balance.
          if (delayMs > 0) {
            ctx.log.info(`the bank takes ${delayMs} ms to confirm`, { delayMs })
            await pause(delayMs, undefined, { signal }).catch(() => signal.throwIfAborted())
          }
          return balance
        },
        refund: ({ orderId, userId, amount }) =>
          database.transaction(async (local) => {
            await local.query('UPDATE accounts SET balance = balance + $1 WHERE user_id = $2', [
              amount,
              userId,
            ])
            await local.query('INSERT INTO refunds VALUES ($1, $2, $3)', [
              randomUUID(),
              orderId,
              amount,
            ])
            return readBalance(local, userId)
          }),
      }
    }),
  ),
)

async function readBalance(from: Queries, userId: string): Promise<number> {
  const { rows } = await from.query('SELECT balance FROM accounts WHERE user_id = $1', [userId])
  return Number(rows[0]!['balance'])
}

if (import.meta.main) await account.run()
