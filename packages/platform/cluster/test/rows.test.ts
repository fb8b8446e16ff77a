/** The rules for rows in memory and in SQLite. The tests of the engines run them on the others. */
import assert from 'node:assert/strict'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { MemoryRowStore, openSqlite, SqlRowStore, Tables } from '@settee/journal/internal/tables'
import { timeLimitsMs } from '@settee/journal/internal/tables'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { assertStored, checkRowRules, keyOf, rowOf } from './support/row-rules.ts'

describe('in memory', () =>
  checkRowRules(async () => {
    const store = new MemoryRowStore()
    return Object.assign(new AsyncDisposableStack(), {
      store,
      reopen: async () => new MemoryRowStore({ rows: store.rows }),
      async damage(owner: number) {
        for (const row of store.rows.values()) if (row.key.owner === owner) row.content = 'damaged'
      },
    })
  }))

class SqliteFixture extends AsyncDisposableStack {
  readonly dir = createTemporaryFolder(this)
  readonly file = join(this.dir, 'tables', 'tables.db')
  readonly limitsMs = { ...timeLimitsMs }
  tables = new Tables(openSqlite(this.dir, this.limitsMs))
  store = new SqlRowStore(this.tables)

  constructor() {
    super()
    this.defer(() => this.tables.close())
  }

  async reopen(): Promise<SqlRowStore> {
    await this.tables.close()
    this.tables = new Tables(openSqlite(this.dir))
    return (this.store = new SqlRowStore(this.tables))
  }

  async damage(owner: number): Promise<void> {
    const text = "UPDATE settee_row SET bytes = 'other' WHERE owner = ? AND piece = piece_count - 1"
    await this.tables.query('write', text, [owner])
  }
}

describe('in SQLite', () => {
  checkRowRules(async () => new SqliteFixture())
  const unusable = (message: RegExp) => ({ code: 'SETTEE_JOURNAL_TABLE_UNUSABLE', message })

  test('only a put creates files; it is flushed, and a read does not wait for it', async () => {
    await using fixture = new SqliteFixture()
    const [{ store, tables }, row] = [fixture, rowOf(1)]
    await store.remove(await store.scan(undefined, 1))
    assert.deepEqual(readdirSync(fixture.dir), [])
    await store.put([row])
    await tables.transaction(async (query) => {
      assert.equal((await query('PRAGMA synchronous')).rows[0]!['synchronous'], 2)
      await query('DELETE FROM settee_row')
      await assertStored(store, [row])
    })
  })

  test('a deleted, emptied or overwritten file is an error, until the operator accepts the loss', async () => {
    await using fixture = new SqliteFixture()
    await fixture.store.put([rowOf(1)])
    rmSync(join(fixture.dir, 'tables'), { recursive: true })
    await assert.rejects(fixture.store.put([rowOf(2)]), unusable(/deleted or replaced/))
    const store = await fixture.reopen()
    await assert.rejects(store.put([rowOf(2)]), unusable(/missing or empty.*tables\.created/))
    await assert.rejects(store.get([keyOf(1)]), unusable(/missing or empty/))
    rmSync(join(fixture.dir, 'tables.created'))
    await store.put([rowOf(2)])
    assert.deepEqual(await store.get([keyOf(1)]), ['missing'])
    await fixture.reopen()
    for (const content of ['', 'x'.repeat(20_000)]) {
      writeFileSync(fixture.file, content)
      await assert.rejects(fixture.store.get([keyOf(2)]), unusable(/empty|not a database/))
    }
  })

  test('a full disk, a time limit and a newer format each have their error', async () => {
    await using fixture = new SqliteFixture()
    const { store, tables, limitsMs } = fixture
    await store.put([rowOf(1)])
    await tables.query('write', 'PRAGMA max_page_count = 1')
    await assert.rejects(store.put([rowOf(2, 2 ** 20)]), { code: 'SETTEE_JOURNAL_TABLE_FULL' })
    limitsMs.search = 1
    await assert.rejects(store.scan(undefined, 9), /no answer within 1 ms/)
    limitsMs.search = timeLimitsMs.search
    assert.deepEqual(await store.scan(undefined, 9), [keyOf(1)])
    await tables.query('write', 'UPDATE settee_format SET version = 2')
    await assert.rejects((await fixture.reopen()).get([keyOf(1)]), { code: 'SETTEE_FORMAT_NEWER' })
  })
})
