/** Statements that share a round trip or are prepared, on the ordinary path. */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { isMariadb, startTestMysql, type TestMysql } from '@settee/test-support/mysql'
import { openBank, pay, type BankOptions } from './bank.ts'

let server: TestMysql
before(async () => (server = await startTestMysql()))
after(() => server.stop())

const open = (t: TestContext, options: BankOptions = {}) =>
  openBank(t, server, { ...options, at: { lockFirst: false, ...options.at } })
const isPrepared = (requests: string[]): boolean => requests.join().includes('EXECUTE settee_')
const unbatchedTrips = isMariadb ? 4 : 8

test('a change takes three round trips, and a prepared UPDATE four', async (t) => {
  const { client, warmUp, record, run } = await open(t)
  assert.equal((await warmUp()).length, 3)
  const count = async (work) => (await record(() => run(work))).length
  assert.equal(await count(() => client.query('INSERT INTO account (id, money) VALUES (3, 0)')), 3)
  assert.equal(await count(() => client.query('DELETE FROM account WHERE id = 3')), 3)
  await run(() => client.execute(pay, [1, 1]))
  assert.equal(await count(() => client.execute(pay, [1, 2])), 4)
})

test('a compressed connection gets no batches', async (t) => {
  const { warmUp } = await open(t, { connection: { compress: true } })
  assert.equal((await warmUp(undefined, 2)).length, unbatchedTrips)
})

test('a batch that the server abandons, as after KILL QUERY, ends its connection', async (t) => {
  const { client, filters, warmUp, run } = await open(t)
  await warmUp(undefined, 1)
  filters.response = (bytes) => {
    filters.response = () => undefined
    return bytes.subarray(0, 4 + bytes[0])
  }
  await assert.rejects(
    run(() => client.query(pay, [1, 1])),
    { code: 'PROTOCOL_CONNECTION_LOST' },
  )
})

test('results and errors are those of a statement that is sent alone', async (t) => {
  const outcomes = []
  for (const preparedStatements of [true, false]) {
    const { client, warmUp, run } = await open(t, { at: { preparedStatements } })
    assert.equal((await warmUp()).length, preparedStatements ? 3 : unbatchedTrips)
    const results = []
    for (const set of [
      'money = 100',
      'money = LAST_INSERT_ID(7)',
      'rate = 1.25',
      'money = NULL',
      "note = 'a;b'",
    ]) {
      const result = run(() => client.query(`UPDATE account SET ${set} WHERE id = ? -- end`, [1]))
      results.push(await result.catch(({ message, errno, sql }) => ({ message, errno, sql })))
    }
    outcomes.push(results)
  }
  assert.deepEqual(outcomes[0], outcomes[1])
})

test('the COMMIT does not run if the undo log cannot be written', async (t) => {
  const { admin, client, warmUp, run, money } = await open(t)
  await warmUp()
  await admin.query(
    "CREATE TRIGGER refuse BEFORE INSERT ON undo_log FOR EACH ROW SIGNAL SQLSTATE '45000'",
  )
  await assert.rejects(
    run(() => client.query(pay, [1, 1])),
    { errno: 1644 },
  )
  assert.equal(await money(), 100)
})

test('the application still cannot send several statements in one text', async (t) => {
  const two = 'SELECT 0; UPDATE account SET money = 0'
  for (const send of [
    ({ client }) => client.query(two),
    ({ client }) => client.query('DO 0\u013b DO 0'),
    ({ client, run }) => run(() => client.query(two)),
    ({ client }) => client.reset().then(() => client.query(two)),
    ({ client }) => client.changeUser({}).then(() => client.query(two)),
  ]) {
    const bank = await open(t, { connection: { charset: 'latin1' } })
    await bank.client.query('SET character_set_results = utf8mb4')
    assert.equal((await bank.warmUp(undefined, 2)).length, 3)
    await assert.rejects(send(bank), { code: /ER_PARSE_ERROR|ER_BAD_FIELD_ERROR/ })
    await bank.rollBack(() => bank.client.query(pay, [1, 1]))
    assert.equal(await bank.money(), 100)
  }
})

for (const driver of ['mysql2', 'mariadb'] as const) {
  test(`with ${driver}, statements work after every change of the session`, async (t) => {
    const { client, database, warmUp, rollBack, money } = await open(t, { driver })
    for (const change of [
      () => client.reset(),
      () =>
        driver === 'mysql2' || isMariadb
          ? client.changeUser({ database, user: server.user, password: server.password })
          : undefined,
      () => client.query('USE mysql'),
      () => client.query("SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES', sql_select_limit = 0"),
      (name) => name && client.query(`DEALLOCATE PREPARE ${name}`),
    ]) {
      const requests = await warmUp(undefined, 24)
      assert.equal(isPrepared(requests), driver === 'mysql2' || !isMariadb)
      await change(/EXECUTE (\w+)/.exec(requests.join())?.[1])
      await rollBack(() => client.query(`UPDATE ${database}.account SET money = 0 WHERE id = 1`))
      assert.equal(await money(), 100)
      await client.query(`USE ${database}`)
      await client.query('SET sql_mode = DEFAULT, sql_select_limit = DEFAULT')
    }
  })
}

test('prepared checks notice a new trigger and a new cascade before the statement runs', async (t) => {
  const { admin, client, warmUp, run, money } = await open(t)
  const remove = (id) => client.query('DELETE FROM account WHERE id = ?', [id])
  for (const ddl of [
    'CREATE TABLE card (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES account (id) ON DELETE CASCADE)',
    'CREATE TRIGGER note BEFORE DELETE ON account FOR EACH ROW SET @fired = 1',
  ]) {
    assert.ok(isPrepared(await warmUp(() => remove(77))))
    await admin.query(ddl)
    await assert.rejects(
      run(() => remove(1)),
      { code: 'SETTEE_TX_UNSUPPORTED_SQL' },
    )
  }
  assert.equal(await money(), 100)
})

test("nothing is prepared beyond a tenth of the server's allowance", async (t) => {
  const root = await server.connect()
  t.after(() => root.query('SET GLOBAL max_prepared_stmt_count = DEFAULT'))
  for (const limit of [0, 9]) {
    await root.query(`SET GLOBAL max_prepared_stmt_count = ${limit}`)
    const requests = await (await open(t, { at: { lockFirst: true } })).warmUp()
    assert.deepEqual([requests.length, isPrepared(requests)], [3, false])
  }
})

test('execute() does not leave a prepared statement for each row', async (t) => {
  const { admin, client, run } = await open(t)
  const ids = Array.from({ length: 40 }, (_, i) => 10 + i)
  await admin.query('INSERT INTO account (id, money) VALUES ?', [ids.map((id) => [id, 0])])
  for (const id of ids) await run(() => client.execute('DELETE FROM account WHERE id = ?', [id]))
  const [[closed]] = await client.query("SHOW SESSION STATUS LIKE 'Com_stmt_close'")
  assert.equal(closed.Value, '8')
})

for (const preparedStatements of ['auto', true] as const) {
  test(`a proxy with its own connection ids gets no batches with preparedStatements ${preparedStatements}`, async (t) => {
    let isHandshake = true
    const { client, warmUp, rollBack, money } = await open(t, {
      filterResponse(bytes) {
        if (isHandshake) bytes.writeUInt32LE(1_000_000, bytes.indexOf(0, 5) + 1)
        isHandshake = false
        return bytes
      },
      at: { lockFirst: true, preparedStatements },
    })
    const requests = await warmUp()
    const isForced = preparedStatements === true
    // MariaDB then locks first, with three statements.
    const trips = isForced && isMariadb ? 3 : unbatchedTrips
    assert.deepEqual([requests.length, isPrepared(requests)], [trips, isForced])
    assert.doesNotMatch(requests.join(), /\n;/)
    await rollBack(() => client.query(pay, [1, 1]))
    assert.equal(await money(), 100)
  })
}

test('a proxy that refuses PREPARE and COM_SET_OPTION fails no statement', async (t) => {
  const { filters, warmUp } = await open(t)
  filters.request = (bytes, { client }) => {
    if (bytes[4] !== 0x1b && !bytes.includes('PREPARE')) return bytes
    client.write(Buffer.from('\x0b\0\0\x01\xff\x17\x04#08S01no', 'latin1'))
    return undefined
  }
  assert.equal((await warmUp()).length, unbatchedTrips)
})

for (const direction of ['request', 'response'] as const) {
  test(`a rollback restores the row, whichever ${direction} is lost`, async (t) => {
    for (const text of ['START TRANSACTION', 'UPDATE account', 'COMMIT']) {
      const { client, filters, warmUp, run, money } = await open(t)
      await warmUp(undefined, 1)
      const cut = (_, link) => {
        link.client.destroy()
        link.target.destroy()
      }
      filters.request = (bytes, link) => {
        if (!bytes.includes(text)) return bytes
        filters.response = cut
        return direction === 'request' ? cut(bytes, link) : bytes
      }
      await assert.rejects(
        run(() => client.query(pay, [1, 1])),
        { code: /CONNECTION_LOST|ECONNRESET/ },
      )
      assert.equal(await money(), 100)
    }
  })
}
