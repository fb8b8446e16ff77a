/** The tests that `mysql2` and `mariadb` share: every API call must reach AT mode. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { until } from '@settee/test-support/until'
import { insert, insideToEnd, xid, type useShop } from './shop.ts'

type Shop = ReturnType<typeof useShop>
type Target = Parameters<Shop['intercept']>[0]

export interface Targets<Pool, Connection> {
  readonly pool: Pool
  readonly connection: Connection
}

/** One way of using a driver's API. */
export interface ApiCall<Options, Pool, Connection> {
  readonly name: string
  readonly options?: Options
  /** The statements that AT mode has to see, in order. */
  readonly sees: readonly string[]
  readonly run: (targets: Targets<Pool, Connection>) => Promise<unknown>
}

export interface DriverUnderTest<Options, Pool, Connection> {
  /** Opens a pool and a connection without AT mode. */
  open(options?: Options): Promise<Targets<Pool, Connection>>
  /** Runs a statement with the promise API. */
  query(target: Pool | Connection, sql: string, values: unknown[]): Promise<unknown>
}

/** Registers a test for each call, and the tests that do not depend on the call. */
export function testApiCalls<Options, Pool extends Target, Connection extends Target>(
  shop: Shop,
  calls: readonly ApiCall<Options, Pool, Connection>[],
  driver: DriverUnderTest<Options, Pool, Connection>,
): void {
  const { recorder } = shop

  async function openIntercepted(options?: Options): Promise<Targets<Pool, Connection>> {
    const { pool, connection } = await driver.open(options)
    return { pool: shop.intercept(pool).target, connection: shop.intercept(connection).target }
  }

  for (const { name, options, sees, run } of calls) {
    test(name, async () => {
      const expected = await run(await driver.open(options))
      assert.deepEqual(recorder.log, [])
      await shop.fill()
      const targets = await openIntercepted(options)
      assert.deepEqual(await insideToEnd(() => run(targets)), expected)
      assert.deepEqual(
        recorder.calls.map((call) => call.sql),
        sees,
      )
      for (const call of recorder.calls) assert.equal(call.xid, xid)
    })
  }

  test('a statement that is not awaited is named in an error at the end of its transaction', async () => {
    const { pool, connection } = await openIntercepted()
    const late = { message: /^(INSERT INTO stock|a statement)(, .*)? had not ended when/ }
    await shop.root.query('LOCK TABLES stock WRITE')
    const answers: Promise<unknown>[] = []
    for (const target of [pool, connection]) {
      const work = (): unknown => void answers.push(driver.query(target, insert, ['x', 1]))
      await assert.rejects(insideToEnd(work), late)
    }
    await shop.root.query('UNLOCK TABLES')
    await Promise.all(answers)
  })

  test('the later failure of such a statement is no unhandled rejection', async () => {
    const { pool, connection } = await openIntercepted()
    for (const target of [pool, connection]) {
      const reported = Promise.withResolvers<void>()
      recorder.before = () => reported.promise
      const answers: Promise<unknown>[] = []
      const send = (): unknown => answers.push(driver.query(target, 'DELETE FROM missing', []))
      await assert.rejects(
        insideToEnd(() => [send(), send()]),
        /had not ended/,
      )
      reported.resolve()
      // A handler would hide the fault.
      await until(() => answers.every((answer) => inspect(answer).includes('<rejected>')))
    }
  })

  test('outside of global transactions no statement reaches AT mode', async () => {
    const targets = await openIntercepted()
    for (const { options, run } of calls) if (options === undefined) await run(targets)
    assert.deepEqual(recorder.log, [])
  })
}
