/** A node without a folder, whose database is emptied, copied or set back. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { assertArchiveIsNotNewer } from './archive-case.ts'
import { createSite } from './site.ts'

const journalTables = ['settee_lease', 'settee_batch', 'settee_snapshot']

async function connect(t: TestContext, url: string) {
  if (url.startsWith('mysql')) {
    const connection = await mysql.createConnection(url)
    t.after(() => connection.destroy())
    return (text: string) => connection.query(text)
  }
  const client = new pg.Client(url)
  t.after(() => client.end())
  await client.on('error', () => {}).connect()
  return (text: string) => client.query(text)
}

/** MySQL stores the time of a table's creation in seconds. */
async function untilNextSecond(): Promise<void> {
  const second = Math.floor(Date.now() / 1000)
  await until(() => Date.now() >= 1000 * (second + 1))
}

/** The journal has a schema of its own. In PostgreSQL, that is in a database of the same name. */
async function install(t: TestContext, serverUrl: string) {
  const isMysql = serverUrl.startsWith('mysql')
  const name = `site_${randomBytes(6).toString('hex')}`
  const url = new URL(`/${name}`, serverUrl).href
  if (!isMysql) await (await connect(t, serverUrl))(`CREATE DATABASE ${name}`)
  const sql = await connect(t, isMysql ? serverUrl : url)
  const journal = isMysql ? url : `${url}?settee_schema=${name}`
  await sql(`CREATE SCHEMA ${name}`)
  const site = await createSite(t, {
    journal,
    'mq.store': 'database',
    'cluster.single': 'true',
    'cluster.lease': '30s',
  })
  await site.start('')
  const { id } = await site.show()
  const shop = await site.startShop()
  await shop.pay('1')
  await shop.nextNumber()
  async function copyTable(from: string, to: string): Promise<void> {
    const like = isMysql ? `LIKE ${from}` : `(LIKE ${from} INCLUDING ALL)`
    await sql(`CREATE TABLE ${to} ${like}`)
    await sql(`INSERT INTO ${to} SELECT * FROM ${from}`)
  }
  return { isMysql, name, journal, sql, site, shop, id, copyTable }
}

export function testDatabase(serverUrl: string): void {
  describe('an installation in a database', { concurrency: 2 }, () => {
    testDropped(serverUrl)
    testRestored(serverUrl)
    testMoved(serverUrl)
    testArchive(serverUrl)
  })
}

function testDropped(serverUrl: string): void {
  it('does not start after its tables were dropped, until the operator accepts that very loss', async (t) => {
    const { name, sql, site, shop } = await install(t, serverUrl)
    const dropTables = async () => {
      await site.stop()
      await sql(
        `DROP TABLE ${[...journalTables, 'settee_mq_block'].map((one) => `${name}.${one}`).join()}`,
      )
    }
    const findLoss = async (flags = {}) => {
      const error = await site.start('', flags).then(
        () => assert.fail('it has started'),
        (one: Error) => one,
      )
      return {
        'cluster.accept-loss': /its tables were dropped.*--cluster.accept-loss (\d+)/.exec(
          error.message,
        )![1]!,
      }
    }
    await dropTables()
    const flags = await findLoss()
    await site.start('', flags)
    assert.equal((await site.show()).hold?.cause, 'emptied')
    await until(shop.findRefusal)

    await site.release()
    assert.ok((await shop.nextNumber()) > 10n ** 15n)
    await site.start('', flags)
    assert.equal((await site.show()).hold, null)
    await dropTables()
    assert.notDeepEqual(await findLoss(flags), flags)

    // The statement of the error works in a session with another default schema.
    const refusal = await site.start('').then(() => 'it has started', String)
    await sql(/run: (DROP .*);/.exec(refusal)![1]!)
    await site.start('')
    assert.equal((await site.show()).hold, null)
  })

  it('is refused by its application after the whole schema was dropped', async (t) => {
    const { isMysql, name, sql, site, shop, id } = await install(t, serverUrl)
    await site.stop()
    await sql(`DROP SCHEMA ${name} ${isMysql ? '' : 'CASCADE'}`)
    await sql(`CREATE SCHEMA ${name}`)
    await site.start('')
    assert.match(await until(shop.findRefusal), RegExp(`--replaces ${id}`))
    await assert.rejects(shop.pay('1'))
    assert.deepEqual([site.effects, (await site.show()).hold], [['pay 1'], null])
  })
}

function testRestored(serverUrl: string): void {
  it('starts on hold from a dump, although no application remembers anything', async (t) => {
    const { isMysql, name, sql, site, shop, copyTable } = await install(t, serverUrl)
    await shop.stop()
    await site.start('')
    assert.equal((await site.show()).hold, null)
    await site.stop()
    if (isMysql) await untilNextSecond()
    for (const table of journalTables) {
      await copyTable(`${name}.${table}`, `${name}.dump`)
      await sql(`DROP TABLE ${name}.${table}`)
      await copyTable(`${name}.dump`, `${name}.${table}`)
      await sql(`DROP TABLE ${name}.dump`)
    }
    // By default, mysqldump leaves out procedures.
    if (isMysql) await sql(`DROP PROCEDURE ${name}.settee_mark_settee`)
    await site.start('')
    assert.equal((await site.show()).hold?.cause, 'copied')
    await site.release()
    await site.start('')
    assert.deepEqual([(await site.show()).hold, (await site.show()).markProblem], [null, ''])
  })

  it('does not hold after its tables were rebuilt while it ran', async (t) => {
    const { isMysql, name, sql, site } = await install(t, serverUrl)
    if (isMysql) await untilNextSecond()
    await sql(`${isMysql ? 'OPTIMIZE TABLE' : 'VACUUM FULL'} ${name}.settee_lease`)
    await site.start('')
    assert.equal((await site.show()).hold, null)
  })

  it('starts on hold if only the rows are older than its mark', async (t) => {
    const { name, sql, site, shop, copyTable } = await install(t, serverUrl)
    await shop.stop()
    await site.stop()
    const tables = [...journalTables, 'settee_mq_block']
    for (const table of tables) await copyTable(`${name}.${table}`, `${name}.old_${table}`)
    await site.start('')
    await site.show()
    await site.stop()
    for (const table of tables) {
      await sql(`DELETE FROM ${name}.${table}`)
      await sql(`INSERT INTO ${name}.${table} SELECT * FROM ${name}.old_${table}`)
    }
    await site.start('')
    assert.equal((await site.show()).hold?.cause, 'behind')
  })
}

function testMoved(serverUrl: string): void {
  it('takes its mark along to another schema, and does not hold there', async (t) => {
    const { isMysql, name, sql, site, journal } = await install(t, serverUrl)
    await site.stop()
    if (isMysql) await untilNextSecond()
    const moved = { journal: `${journal.split('?')[0]}?settee_schema=${name}_new` }
    const error = await site.start('', moved).then(
      () => assert.fail('it has started'),
      (one: Error) => one,
    )
    const [, statements] = /as an administrator: (.*);$/.exec(error.message) ?? assert.fail(error)
    for (const statement of statements!.split('; ')) await sql(statement)
    await site.start('', moved)
    assert.equal((await site.show()).hold, null)
    const dropOldMark = `DROP ${isMysql ? 'PROCEDURE' : 'DOMAIN'} ${name}.settee_mark_settee`
    await assert.rejects(sql(dropOldMark), /does not exist/)
  })
}

function testArchive(serverUrl: string): void {
  it('has no work in the archive of a backup that has ended after its journal was read', async (t) => {
    const { site, shop } = await install(t, serverUrl)
    await shop.stop()
    const plane = await site.start('')
    await assertArchiveIsNotNewer(site, plane, ['1'])
  })

  it('keeps its archive through a backup, in a folder and in a database', async (t) => {
    const { isMysql, site, shop, journal } = await install(t, serverUrl)
    const count = 600
    const listEnded = () =>
      site.ask<{ archive: { count: number; gaps: object[] } }>(
        '/tx/transactions?status=ended&limit=1',
      )
    const assertArchived = () =>
      until(
        async () => {
          const { archive } = await listEnded()
          assert.deepEqual([archive.count, archive.gaps], [count, []])
          return true
        },
        { retriesErrors: true, intervalMs: 100 },
      )
    await Promise.all(
      Array.from({ length: count }, () =>
        shop.tx.run({ name: 'pay' }, () => shop.seat({ seat: '1' })),
      ),
    )
    await assertArchived()
    const sql = await connect(t, journal.split('?')[0]!)
    const countRows = async (source: string): Promise<number> => {
      const schema = isMysql ? '' : `${new URL(journal).pathname.slice(1)}.`
      const answer = await sql(`SELECT 1 FROM ${schema}${source}`)
      return (Array.isArray(answer) ? (answer[0] as object[]) : answer.rows).length
    }
    await until(() => countRows('settee_archive_workflow'), { retriesErrors: true })
    await shop.stop()

    await site.backUp()
    await site.restore('folder')
    assert.ok(readdirSync(site.pathOf('folder/archive/workflow')).length > 0)
    await site.start('folder', { journal: '', 'mq.store': '' })
    await assertArchived()

    const copy = `${journal}${isMysql ? '?' : '&'}cluster=copy`
    await site.backUp()
    for (let run = 0; run < 2; run++) await site.restore('', copy)
    assert.equal(await countRows("settee_archive_tx WHERE cluster = 'copy'"), count)
    await site.start('', { journal: copy })
    await assertArchived()
  })
}
