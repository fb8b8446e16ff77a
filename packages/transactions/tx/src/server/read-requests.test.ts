/** Requests that carry reads, with the real coordinator. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cleanUpAll, startCoordinator, stockResource } from '../../test/support/server/clients.ts'
import { ExceptionCode, GlobalStatus, MessageType } from '../protocol/index.ts'
import { encodeReads, maxSentReads } from '../protocol/reads.ts'

const read = {
  resourceId: stockResource,
  database: '',
  table: 'item',
  keys: ['1'],
  conditionColumns: undefined,
  endedAgoMs: 0,
}

async function start(t) {
  const cleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const coordinator = await startCoordinator(cleanUps)
  const client = await coordinator.connect()
  const stock = await coordinator.connect({ applicationId: 'stock', resourceIds: stockResource })
  const commit = (xid, extraData) => client.ask({ type: MessageType.GlobalCommit, xid, extraData })
  return { ...coordinator, client, stock, commit }
}

test('a commit with malformed reads is refused, and its transaction stays open', async (t) => {
  const { client, commit } = await start(t)
  const xid = await client.begin()
  const tooMany = Array.from({ length: maxSentReads + 1 }, () => read)
  for (const extraData of [
    '{"reads":',
    '{"reads":[[1]],"checkedAt":0}',
    '{"reads":[["a","","item",0,[1],null]],"checkedAt":0}',
    encodeReads({ reads: tooMany, checkedAt: 0 }),
  ]) {
    assert.equal((await commit(xid, extraData)).exceptionCode, ExceptionCode.LockableCheckFailed)
    assert.equal(await client.statusOf(xid), 'Begin')
  }
})

test('a commit that has waited 10 s for an open writer is rolled back', async (t) => {
  const { client, stock, commit, pass } = await start(t)
  const [writer, reader] = [await client.begin(), await client.begin()]
  await stock.branch(writer, 'item:1')
  const response = commit(reader, encodeReads({ reads: [read], checkedAt: 0 }))
  await client.statusOf(reader)
  await pass(9000)
  assert.equal(await client.statusOf(reader), 'Begin')
  await pass(1100)
  const { exceptionCode, globalStatus, msg } = await response
  assert.deepEqual(
    [exceptionCode, globalStatus],
    [ExceptionCode.LockKeyConflict, GlobalStatus.TimeoutRollbacking],
  )
  assert.ok(msg.includes(writer), msg)
  assert.equal(await client.commit(writer), 'Committed')
})
