/** What every driver must do with a write that would escape a global transaction or a barrier. */
import assert from 'node:assert/strict'
import { outsideTransactions, type Barrier, type Tx } from '@settee/tx'
import { addOne, counting } from '../barrier/cases.ts'

export const read = 'SELECT n FROM counter WHERE id = 1'
export const unwrapped = {
  code: 'SETTEE_TX_UNSUPPORTED_SQL',
  message: /unwrapped.*at\(\).*tx\.outside\(\).*outsideTransactions/,
}
const besideBarrier = { code: 'SETTEE_TX_UNSUPPORTED_SQL', message: /inside a barrier/ }

export type Send<Pool> = (pool: Pool, sql: string) => unknown

export interface PoolSetup<Pool extends object> {
  /** Opens a pool of one connection. */
  readonly open: () => Pool
  /** Each way to send a statement. */
  readonly forms: Readonly<Record<string, Send<Pool>>>
  readonly query: (sql: string) => Promise<unknown>
}

export function testUnwrapped<Pool extends object>(tx: Tx, setup: PoolSetup<Pool>): void {
  const counts = counting(setup)
  const [pool, declared] = [setup.open(), outsideTransactions(setup.open())]
  const run = (work: () => unknown) => tx.run({ name: 'transfer' }, work)
  for (const [name, form] of Object.entries(setup.forms)) {
    const send = async (target: Pool, sql: string) => form(target, sql)

    counts(`${name}: a write is refused, unless it is meant to be outside`, 3, async () => {
      await run(async () => {
        await assert.rejects(send(pool, addOne), unwrapped)
        await send(pool, read)
        await tx.outside(() => send(pool, addOne))
        await send(declared, addOne)
      })
      await send(pool, addOne)
    })

    counts(`${name}: callers that wait for one connection are judged separately`, 2, async () => {
      await run(async () => {
        const outside = () => tx.outside(() => send(pool, addOne))
        const inside = () => assert.rejects(send(pool, addOne), unwrapped)
        await Promise.all([send(pool, read), outside(), inside(), send(pool, read), outside()])
      })
    })
  }
}

interface Queries {
  query(sql: string): Promise<unknown>
}

export interface BarrierSetup {
  readonly once: Barrier<unknown>
  /** The barrier's pool. */
  readonly pool: Queries
  /** Other handles of its database. */
  readonly others: readonly ((sql: string) => Promise<unknown>)[]
  readonly query: (sql: string) => Promise<unknown>
}

export function testBarrierScope({ once, pool, others, query }: BarrierSetup): void {
  const counts = counting({ query })

  counts(
    "a statement on the barrier's pool commits and rolls back with its record",
    1,
    async () => {
      const failing = once('k', () => pool.query(addOne).then(() => assert.fail('wanted')))
      await assert.rejects(failing, /wanted/)
      await once('k', async () => {
        await pool.query(addOne)
        assert.match(JSON.stringify(await pool.query(read)), /"n":1/)
      })
    },
  )

  counts('a write through another connection is refused, and a read is not', 0, () =>
    once('k', async () => {
      for (const send of others) {
        await assert.rejects(send(addOne), besideBarrier)
        await send(read)
      }
    }),
  )

  counts('work that outlives a failed barrier cannot write through any handle', 0, async () => {
    const failed = Promise.withResolvers<void>()
    let later: Promise<unknown> | undefined
    async function writeLate(): Promise<void> {
      for (const send of [(sql: string) => pool.query(sql), ...others]) {
        await assert.rejects(send(addOne), /the barrier whose function began it has failed/)
        await send(read)
      }
    }
    const failing = once('k', () => {
      later = failed.promise.then(writeLate)
      throw new Error('wanted')
    })
    await assert.rejects(failing, /wanted/)
    failed.resolve()
    await later
  })

  counts('work that outlives the barrier uses the pool again', 1, async () => {
    const ended = Promise.withResolvers<void>()
    let later: Promise<unknown> | undefined
    await once('k', () => void (later = ended.promise.then(() => pool.query(addOne))))
    ended.resolve()
    await later
  })
}

/** Calls a method of a callback API. */
export function called<Result>(
  call: (done: (error: unknown, result?: Result) => void) => unknown,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    call((error, result) => (error ? reject(error as Error) : resolve(result!)))
  })
}
