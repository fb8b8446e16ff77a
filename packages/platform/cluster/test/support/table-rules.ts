/** What the control plane's tables must do in PostgreSQL and in MySQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineTables, SqlRowStore, Tables } from '@settee/journal/internal/tables'
import { timeLimitsMs } from '@settee/journal/internal/tables'
import { decodePack, readPacks, rowSchema } from '@settee/journal/internal/tables-backup'
import { Databases } from '../../src/server/database/databases.ts'
import { openCopySession } from '../../src/server/engine/copy-session.ts'
import type { WriteFence } from '../../src/core/write-fence.ts'
import { openTableDatabase } from '../../src/server/engine/table-database.ts'
import { JournalFixture } from './fixture.ts'
import { assertStored, checkRowRules, keyOf, rowOf } from './row-rules.ts'

const away = { code: 'SETTEE_JOURNAL_TABLE_AWAY', retryable: true }
const notLeader = { code: 'SETTEE_JOURNAL_NOT_LEADER' }

function openStore(
  fixture: JournalFixture,
  url: string,
  fence?: WriteFence,
  limitsMs = timeLimitsMs,
) {
  const tables = new Tables(openTableDatabase(url, fence && (() => fence), limitsMs))
  fixture.defer(() => tables.close())
  return { tables, store: new SqlRowStore(tables) }
}

async function openAsLeader(fixture: JournalFixture, url = fixture.url) {
  return openStore(fixture, url, (await fixture.writer()).fence)
}

export function checkTables(url: string): void {
  checkRowRules(async () => {
    const fixture = new JournalFixture(url)
    const sql = await fixture.sql()
    return Object.assign(fixture, {
      store: (await openAsLeader(fixture)).store,
      reopen: async () => (await openAsLeader(fixture)).store,
      damage: async (owner: number) => {
        await sql(`UPDATE settee_row SET bytes = 'other'
          WHERE ${fixture.own} AND owner = ${owner} AND piece = piece_count - 1`)
      },
    })
  })
  checkSharing(url)
  checkLostConnections(url)
}

function checkSharing(url: string): void {
  test('a former leader neither writes nor removes, and reports no row as missing', async () => {
    await using fixture = new JournalFixture(url)
    const [{ store: former }, row] = [await openAsLeader(fixture), rowOf(1)]
    await former.put([row])
    const { store } = await openAsLeader(fixture)
    await assert.rejects(former.put([rowOf(2)]), notLeader)
    await assert.rejects(former.remove([row]), notLeader)
    await assert.rejects(former.get([keyOf(3)]), notLeader)
    assert.deepEqual(await store.scan(undefined, 9), [keyOf(1)])
  })

  test('clusters in one database have separate rows', async () => {
    await using one = new JournalFixture(url)
    await using other = new JournalFixture(url)
    const [{ store }, { store: otherStore }] = [await openAsLeader(one), await openAsLeader(other)]
    const row = rowOf(1)
    await store.put([row])
    assert.deepEqual(await otherStore.get([row]), ['missing'])
    await otherStore.put([rowOf(1)])
    await otherStore.remove([row])
    await assertStored(store, [row])
  })

  test('a copy sees the rows of one instant, in packs of a bounded size', async () => {
    await using fixture = new JournalFixture(url)
    const { store } = await openAsLeader(fixture)
    const rows = [rowOf(0, 5 * 2 ** 20), ...Array.from({ length: 2100 }, (_, i) => rowOf(1, 9, i))]
    await store.put(rows)
    const { engine, query, beginSnapshot } = fixture.use(await openCopySession(fixture.url))
    await beginSnapshot()
    await engine.readLease(0)
    await store.remove(rows.slice(0, 9))
    await store.put([rowOf(2)])
    const packs = await Array.fromAsync(readPacks(query, fixture.name))
    assert.ok(packs.every(({ length }) => length < 3 * 2 ** 20))
    const copied = packs.flatMap((pack) => decodePack(pack)!).map(({ bytes }) => bytes)
    assert.ok(Buffer.concat(copied).equals(Buffer.concat(rows.map(({ bytes }) => bytes))))
  })

  test('open writes delay neither a read nor a takeover', async () => {
    await using fixture = new JournalFixture(url)
    const [{ store, tables }, row] = [await openAsLeader(fixture), rowOf(1)]
    await store.put([row])
    const end = Promise.withResolvers<void>()
    const write = () => tables.transaction(() => end.promise, { isFenced: true })
    const refusals = [write(), write()].map((one) => assert.rejects(one, notLeader))
    await assertStored(store, [row])
    await fixture.writer()
    end.resolve()
    await Promise.all(refusals)
  })
}

function checkLostConnections(url: string): void {
  test('a statement fails at once when its server is replaced', async () => {
    await using fixture = new JournalFixture(url)
    const relay = await fixture.relay()
    const { owner } = new Databases().locate(relay.url)
    fixture.defer(() => owner.close())
    await owner.load()
    const loan = owner.borrow({ kind: 'copy', timeoutMs: 3_600_000, subject: undefined })
    await loan.query('SELECT 1')
    const silenced = relay.silence()
    const refused = assert.rejects(loan.query('SELECT 2'), { problem: 'away' })
    await silenced
    owner.pool.closeAll()
    await refused
  })

  test('a lost connection is replaced, and a silent database is an error, not a missing row', async () => {
    await using fixture = new JournalFixture(url)
    const [relay, { fence }, row] = [await fixture.relay(), await fixture.writer(), rowOf(1)]
    const limitsMs = { ...timeLimitsMs }
    const { store } = openStore(fixture, relay.url, fence, limitsMs)
    await store.put([row])
    await assertStored(store, [row])
    relay.cut()
    await store.put([rowOf(2)])
    await assertStored(store, [row])
    void relay.silence()
    const impatient = openStore(fixture, relay.url, fence, { ...limitsMs, read: 50 }).store
    await assert.rejects(impatient.get([row]), away)
  })
}

/** @param clerkUrl has a user who may not create tables, and a database that has none of these. */
export async function checkTableCreation(fixture: JournalFixture, clerkUrl: string): Promise<void> {
  const sql = await fixture.sql()
  const { store, tables } = openStore(fixture, clerkUrl)
  const unusable = (message: RegExp) => ({ code: 'SETTEE_JOURNAL_TABLE_UNUSABLE', message })
  assert.deepEqual(await store.scan(undefined, 1), [])
  await assert.rejects(store.get([keyOf(1)]), unusable(/settee_row/))
  await assert.rejects(store.put([rowOf(1)]), unusable(/cannot be created.*"Database rights"/))
  for (const text of Object.values(defineTables(rowSchema, tables.dialect)).flat()) await sql(text)
  await store.put([rowOf(1)])
  await sql('DROP TABLE settee_row, settee_format')
  const put = (owner: number) => openStore(fixture, fixture.url).store.put([rowOf(owner)])
  await Promise.all([1, 2, 3].map(put))
  await sql('UPDATE settee_format SET version = 2')
  await assert.rejects(put(4), { code: 'SETTEE_FORMAT_NEWER' })
}
