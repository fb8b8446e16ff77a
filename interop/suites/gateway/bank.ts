/** The bank's Settee application. It sends the receipts that Java has put into the outbox. */
import { setTimeout as sleep } from 'node:timers/promises'
import { producer, type Producer } from '@settee/mq'
import { serve } from '@settee/rpc'
import { createApp } from '@settee/server/internal/application'
import type { Pool } from 'pg'
import { barrierDdls } from '../../../packages/transactions/tx/test/support/barrier/ddl.ts'
import { fromContext } from '@settee/boot'
import { customerCount, defineLoyalty, openingCents, receipts } from './contracts.ts'

const schema = `${barrierDdls.tcc_fence_log('postgres')};
  CREATE TABLE accounts (id TEXT PRIMARY KEY, free INT, held INT);
  CREATE TABLE charges (key TEXT PRIMARY KEY, order_id TEXT, account TEXT, cents INT, state TEXT);
  CREATE TABLE outbox (id SERIAL PRIMARY KEY, receipt TEXT);
  INSERT INTO accounts VALUES ('shop', 0, 0), ('empty', 0, 0);
  INSERT INTO accounts SELECT 'customer-' || n, ${openingCents}, 0 FROM generate_series(1, ${customerCount}) n`

export function createBank(poolOf: () => Pool): Record<string, (request: never) => unknown> {
  const sent: string[] = []

  async function sendReceipts({ send }: Producer): Promise<never> {
    for (; ; await sleep(20)) {
      const { rows } = await poolOf().query<{ id: number; receipt: string }>('SELECT * FROM outbox')
      for (const { id, receipt } of rows) {
        await send(receipts, receipt, { orderKey: 'shop' })
        sent.push(receipt)
        await poolOf().query('DELETE FROM outbox WHERE id = $1', [id])
      }
    }
  }

  return {
    createTables: async () => {
      await poolOf().query(schema)
    },
    async start({ argv }: { argv: string[] }) {
      const methods = { award: () => '', describe: () => 'local', erase() {} }
      const handlers = fromContext((ctx) => {
        void sendReceipts(producer(ctx))
        return { ...methods, confirmAward() {}, cancelAward() {} }
      })
      await createApp({ name: 'receipts' })
        .use(serve(defineLoyalty('local'), handlers))
        .start({ argv })
    },
    receipts: () => sent,
  }
}
