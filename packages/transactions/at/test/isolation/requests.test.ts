/** Counts the requests that plain reads cost, in a relay between the client and the coordinator. */
import { at } from '@settee/at/sqlite'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, runWithXid } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'

/** In Seata's frames, the length is at offset 3, and offset 9 has the type, 0 for a request. */
function countRequests(bytes) {
  let count = 0
  for (let at = 0; at < bytes.length; at += bytes.readUInt32BE(at + 3))
    if (bytes[at + 9] === 0) count++
  return count
}

test('a read costs no request while no other transaction has changed its table', async () => {
  await using stack = new AsyncDisposableStack()
  const server = createTxServer({
    port: 0,
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
  })
  await server.start()
  stack.defer(() => server.stop())
  let requestCount = 0
  const relay = createServer((client) => {
    const upstream = connect(Number(server.address.split(':')[1]), '127.0.0.1')
    client.on('data', (bytes) => (requestCount += countRequests(bytes)))
    client.pipe(upstream).pipe(client)
  }).listen(0, '127.0.0.1')
  await once(relay, 'listening')
  stack.defer(() => void relay.close())
  const tx = createTx({ applicationId: 'bank', address: `127.0.0.1:${relay.address().port}` })
  const caller = createTx({ applicationId: 'caller', address: server.address })
  const pool = at(tx, new DatabaseSync(':memory:'), { resourceId: 'sqlite:bank' })
  stack.defer(() => Promise.all([tx.close(), caller.close()]).then(() => pool.end()))
  await pool.query('CREATE TABLE account (id INT PRIMARY KEY, money INT)')
  await pool.query('INSERT INTO account VALUES (1, 100)')

  const write = () => pool.query('UPDATE account SET money = money + 1 WHERE id = 1')
  const readAndWrite = async () => {
    await pool.query('SELECT money FROM account WHERE id = 1')
    await pool.query('SELECT sum(money) FROM account')
    await write()
  }
  const own = (work) => tx.run({ name: 'own' }, work)
  const called = async (work) => {
    const xid = await caller.begin({ name: 'call' })
    await runWithXid(xid, work)
    await caller.commit(xid)
  }
  const costOf = async (run, work) => {
    const before = requestCount
    await run(work)
    return requestCount - before
  }
  await own(write)
  assert.deepEqual([await costOf(own, write), await costOf(own, readAndWrite)], [3, 3])
  assert.deepEqual([await costOf(called, write), await costOf(called, readAndWrite)], [1, 1])
})
