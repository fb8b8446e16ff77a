/** UPDATEs on MariaDB that take their global lock first. */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { startTestMariadb, type TestMariadb } from '@settee/test-support/mariadb'
import type { RelayedConnection } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { createBankDatabase, openBank, pay, type BankOptions } from './bank.ts'

let server: TestMariadb
before(async () => (server = await startTestMariadb({ args: ['--log-bin=binlog'] })))
after(() => server.stop())

async function open(t: TestContext, options: BankOptions = {}) {
  const bank = await openBank(t, server, options)
  assert.equal((await bank.warmUp()).length, options.driver === 'mariadb' ? 3 : 1)
  /** Resolves with the next request, which does not reach the server. */
  const holdRequest = () =>
    new Promise<RelayedConnection & { bytes: Buffer }>((resolve) => {
      bank.filters.request = (bytes, link) => {
        bank.filters.request = undefined
        resolve({ ...link, bytes })
      }
    })
  return { ...bank, holdRequest }
}

for (const driver of ['mysql2', 'mariadb'] as const) {
  test(`with ${driver}, results and errors are those of the ordinary path`, async (t) => {
    const outcomes = []
    for (const bank of [
      await open(t, { driver }),
      await openBank(t, server, { driver, at: { lockFirst: false } }),
    ]) {
      const results = []
      for (const method of ['query', 'execute']) {
        for (const rest of [
          'money = 5 WHERE',
          'money = 100 WHERE',
          'rate = 1.25 WHERE',
          'money = NULL WHERE',
          'money = 0 WHERE money > 500 AND',
        ]) {
          bank.skipTime()
          await bank.warmUp(undefined, 1)
          await bank.rollBack(async () => {
            const result = bank.client[method](`UPDATE account SET ${rest} id = ?`, [1])
            results.push(await result.catch(({ errno, sqlMessage }) => ({ errno, sqlMessage })))
            results.push(await bank.money(), bank.coordinator.state.locks.size)
          })
          assert.equal(await bank.money(), 100)
        }
      }
      outcomes.push(results)
    }
    assert.deepEqual(outcomes[0], outcomes[1])
  })
}

test('a key is locked as it is stored, and a 64-bit key changes only its row', async (t) => {
  const { admin, client, other, tx, rows, rollBack, warmUp } = await open(t)
  await admin.query(`CREATE TABLE card (name VARCHAR(9), id BIGINT UNSIGNED, n INT, PRIMARY KEY (name, id));
    INSERT INTO card VALUES ('Anna', 18446744073709551614, 0), ('Anna', 18446744073709551615, 0)`)
  const add = (name, connection = client) =>
    connection.query('UPDATE card SET n = n + 1 WHERE id = ? AND name = ?', [
      '18446744073709551614',
      name,
    ])
  assert.equal((await warmUp(() => add('Anna'))).length, 1)
  const register = t.mock.method(tx.resources.port, 'registerBranch')
  const lockKeys = new Set()
  for (const [name, connection] of [['Anna', other], ['Anna'], ['ANNA']]) {
    await rollBack(() => add(name, connection))
    lockKeys.add(register.mock.calls.at(-1).arguments[0].lockKeys)
  }
  assert.equal(lockKeys.size, 1)
  assert.deepEqual(await rows('SELECT n FROM card ORDER BY id'), [[12], [0]])
})

test('a branch does not write after a later branch of its transaction', async (t) => {
  const { client, other, holdRequest, rollBack, money } = await open(t)
  await rollBack(async () => {
    const [held, first] = [holdRequest(), client.query(pay, [1, 1])]
    const { target, bytes } = await held
    await other.query(pay, [-1, 1])
    target.write(bytes)
    await first
  })
  assert.equal(await money(), 100)
})

for (const lock of [
  'BEGIN; SELECT 1 FROM account WHERE id = 1 FOR UPDATE',
  'LOCK TABLES account READ',
]) {
  test(`the global lock is not held during a wait for ${lock}`, async (t) => {
    const { admin, client, coordinator, filters, run, money } = await open(t)
    await admin.query(lock)
    let isOrdinary = false
    filters.request = (bytes) => {
      isOrdinary ||= bytes.includes('SHOW CREATE')
      return bytes
    }
    const paying = run(() => client.query(pay, [1, 1]))
    await until(() => isOrdinary)
    assert.equal(coordinator.state.locks.size, 0)
    await admin.query('COMMIT; UNLOCK TABLES')
    await paying
    assert.equal(await money(), 101)
  })
}

test('the check for later branches locks no gap, even under SERIALIZABLE', async (t) => {
  const { admin, client, filters, run, warmUp, tx } = await open(t, { driver: 'mariadb' })
  await client.query('SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE')
  assert.equal((await warmUp(undefined, 2)).length, 3)
  await run(async () => {
    const held = Promise.withResolvers<() => void>()
    filters.request = (bytes, { target }) =>
      bytes.includes('UPDATE account') ? held.resolve(() => target.write(bytes)) : bytes
    const paying = client.query(pay, [1, 1])
    const release = await held.promise
    await admin
      .query("INSERT INTO undo_log VALUES (1, ?, '', '', 1, NOW(), NOW())", [`${tx.currentXid()}0`])
      .finally(release)
    await paying
  })
})

test('a write that arrives after the rollback changes nothing', async (t) => {
  const { client, tx, holdRequest, run, money } = await open(t)
  const work = async () => {
    const [held, paying] = [holdRequest(), client.query(pay, [1, 1])]
    const { target, bytes } = await held
    await tx.rollback(tx.currentXid()!)
    target.write(bytes)
    await paying
  }
  await assert.rejects(run(work), { code: 'SETTEE_TX_BRANCH_REFUSED' })
  assert.equal(await money(), 100)
})

test('the write of a lost connection changes nothing, even after the commit', async (t) => {
  const { client, coordinator, filters, holdRequest, run, money } = await open(t)
  const held = holdRequest()
  void held.then((link) => link.client.destroy())
  await run(() => assert.rejects(client.query(pay, [1, 1])))
  await until(() => coordinator.state.transactions.size === 0)
  const { target, bytes } = await held
  const response = new Promise<Buffer>((resolve) => (filters.response = resolve))
  target.write(bytes)
  assert.equal((await response)[4], 0xff)
  assert.equal(await money(), 100)
})

test('a transaction cannot commit if the response to a write is lost', async (t) => {
  const { client, filters, run, money } = await open(t)
  filters.response = (_, link) =>
    void until(async () => (await money()) === 101).then(() => link.client.destroy())
  await assert.rejects(run(() => client.query(pay, [1, 1]).catch(() => {})))
  assert.equal(await money(), 100)
})

test('lost prepared statements, an undo log that fails, and maxUndoLength', async (t) => {
  const { admin, client, run, warmUp, money } = await open(t, { at: { maxUndoLength: 2000 } })
  const long = 'UPDATE account SET note = ? WHERE id = 2'
  await assert.rejects(
    run(() => client.query(long, ['x'.repeat(1000)])),
    { code: 'SETTEE_TX_UNSUPPORTED_SQL' },
  )
  const [, commit] = (await warmUp(undefined, 2))[0].match(/settee_\w+/g)
  await client.query(`DEALLOCATE PREPARE ${commit}`)
  await warmUp(() => client.query(pay, [1, 1]), 3)
  await admin.query(
    "CREATE TRIGGER refuse BEFORE INSERT ON undo_log FOR EACH ROW SIGNAL SQLSTATE '45000'",
  )
  await assert.rejects(
    run(() => client.query(pay, [1, 1])),
    { errno: 1644 },
  )
  assert.equal(await money(), 103)
})

test('every change of the table is noticed before the UPDATE runs', async (t) => {
  const changes = [
    'ALTER TABLE account ADD seen TIMESTAMP(6) NULL ON UPDATE NOW(6), ALGORITHM = INSTANT',
    'ALTER TABLE account MODIFY money DECIMAL(9,2)',
    'CREATE UNIQUE INDEX one ON account (money)',
    'SET foreign_key_checks = 0; ALTER TABLE account ADD FOREIGN KEY (money) REFERENCES twin (id)',
    'ALTER TABLE account ENGINE = MyISAM',
    'ALTER TABLE account PARTITION BY HASH (id)',
    'RENAME TABLE account TO former, twin TO account',
    'CREATE TRIGGER note BEFORE UPDATE ON account FOR EACH ROW SET NEW.note = 1',
    'CREATE TEMPORARY TABLE account (id INT PRIMARY KEY, money INT) SELECT 1 AS id, 0 AS money',
  ]
  const databases = await Promise.all(changes.map(() => createBankDatabase(server)))
  const root = await server.connect()
  for (const name of databases)
    await root.query(
      `CREATE TABLE ${name}.twin (PRIMARY KEY (id)) SELECT id, money FROM ${name}.account`,
    )
  // The test's clock skips the time that a version needs, but the files' clock does not.
  const agedMs = Date.now() + 1100
  await until(() => Date.now() > agedMs)
  for (const [i, ddl] of changes.entries()) {
    const { admin, client, run, money } = await open(t, { database: databases[i] })
    await (ddl.includes('TEMPORARY') ? client : admin).query(ddl)
    await assert.rejects(
      run(() => client.query(pay, [1, 1])),
      { code: 'SETTEE_TX_UNSUPPORTED_SQL' },
      ddl,
    )
    assert.equal(Number(await money()), 100)
  }
})
