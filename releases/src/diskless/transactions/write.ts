/** Leaves reserved xids, an open transaction with each form of undo log, and a stopped rollback. */
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createApp, currentContext, transactions } from 'settee'
import { waitForResponses } from '../../data/responses.ts'
import type { AtSession, Database, Tx } from '../database.ts'
import type { Round, RunningNode, Xids } from '../fixture.ts'

const timeoutMs = 86_400_000
/** A process reserves xids after 8 begins within 2 s. */
const busyCount = 10

/** The application is never stopped, because that would end its transaction and return its xids. */
export async function leaveTransactions(
  node: RunningNode,
  database: Database,
  round: Round,
): Promise<Xids> {
  const app = await createApp({ name: 'bank' }).start({
    argv: [`--url=${node.url}`, '--log.level=off'],
  })
  const tx = transactions(app.context)
  const session = await database.connect(tx, {})
  const stopped = await stopRollback(tx, session, database, round)
  await waitForResponses(node.api, { [`/tx/transactions/${stopped}`]: /"state":"failed"/ })

  const options = { name: `transfer-${round}`, timeoutMs }
  for (let i = 0; i < 2; i++)
    await Promise.all(Array.from({ length: busyCount }, () => tx.run(options, () => {})))
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  const work = async (): Promise<void> => {
    // The coordinator gets a notice of the begin if a turn ends without a request.
    await nextTurn()
    await changeRows(session, database, round)
    resolve(currentContext().xid!)
    await new Promise(() => {})
  }
  tx.run(options, work).catch(reject)
  const open = await promise
  return {
    open,
    stopped,
    reservedUntil: Date.now() + timeoutMs,
    unused: open.replace(/\d+$/, (id) => String(Number(id) + 1)),
  }
}

async function changeRows(session: AtSession, database: Database, round: Round): Promise<void> {
  // On PostgreSQL, a repeated statement locks first. It withdraws its branch if the row is missing.
  for (const id of [...Array<string>(6).fill(round), `${round}-missing`])
    await session.query('UPDATE account SET cents = cents - 10 WHERE id = ?', [id])
  await session.query('DELETE FROM invoice WHERE id = ?', [round])
  await session.query('UPDATE coupon SET cents = 0 WHERE id = ?', [round])
  for (const sql of database.listWrites(round)) await session.query(sql)
}

/** The undo of the second branch fires the card's trigger, and the first must accept its value. */
async function stopRollback(tx: Tx, session: AtSession, database: Database, round: Round) {
  const charge = `UPDATE card SET cents = cents - 10 WHERE id = '${round}'`
  const setBalance = (cents: number) =>
    `UPDATE account SET cents = ${cents} WHERE id = '${round}-stopped'`
  let xid: string | undefined
  const work = async (): Promise<void> => {
    for (const sql of ['BEGIN', charge, setBalance(70), 'COMMIT', charge]) await session.query(sql)
    await database.query(setBalance(1))
    xid = currentContext().xid
    throw new Error('no stock')
  }
  await assert.rejects(tx.run({ name: 'stopped', timeoutMs }, work), () => xid !== undefined)
  return xid!
}

/** The default id has the port of the database, which is another one in each check. */
export async function findResourceId({ api }: RunningNode, xid: string): Promise<string> {
  const { branches } = await api<{ branches: { resourceId: string }[] }>(
    `GET /tx/transactions/${xid}`,
  )
  return branches[0]!.resourceId
}
