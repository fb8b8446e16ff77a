import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import type { RowStore } from './row-store.ts'
import { SqlRowStore } from './sql-row-store.ts'
import { openSqlite } from './sqlite-database.ts'
import { repairTables } from './sqlite-repair.ts'
import { Tables } from './tables.ts'

const pageBytes = 16_384
const rows = Array.from({ length: 300 }, (_, owner) => {
  return { owner, part: 0, writeId: 1, bytes: Buffer.alloc(2000, `<${owner}>`) }
})

async function createFixture(t: TestContext) {
  const dir = createTemporaryFolder(t)
  const [file, quarantineDir] = [join(dir, 'tables', 'tables.db'), join(dir, 'quarantine')]
  mkdirSync(join(dir, 'journal'))
  const use = <Result>(work: (store: RowStore) => Promise<Result>): Promise<Result> => {
    const tables = new Tables(openSqlite(dir))
    return work(new SqlRowStore(tables)).finally(() => tables.close())
  }
  await use((store) => store.put(rows))
  const repair = (isDryRun = false) =>
    repairTables(dir, { isDryRun, quarantineDir, beforeChange: async () => {} })
  const listLost = async (): Promise<number[]> =>
    (await use((store) => store.get(rows))).flatMap((content, owner) =>
      typeof content !== 'string' && rows[owner]!.bytes.equals(content) ? [] : owner,
    )
  /** Overwrites the pages of these rows, and returns all rows that were in them. */
  const damage = (...owners: number[]): number[] => {
    const bytes = readFileSync(file)
    for (const owner of owners) {
      const start = bytes.indexOf(rows[owner]!.bytes) & -pageBytes
      bytes.fill(0xff, start, start + pageBytes)
    }
    writeFileSync(file, bytes)
    return rows.filter((row) => !bytes.includes(row.bytes)).map(({ owner }) => owner)
  }
  return { dir, file, quarantineDir, repair, listLost, damage }
}

test('a repair loses only the rows of the damaged pages, and keeps the old file', async (t) => {
  const { file, quarantineDir, repair, listLost, damage } = await createFixture(t)
  assert.equal(await repair(), undefined)
  const lost = damage(0, 100, 120, 299)
  const damaged = readFileSync(file)
  await assert.rejects(listLost(), { code: 'SETTEE_JOURNAL_TABLE_UNUSABLE' })
  assert.equal((await repair(true))?.keptCount, rows.length - lost.length)
  assert.equal(existsSync(quarantineDir), false)
  assert.match((await repair())!.problem, /is damaged/)
  assert.deepEqual(await listLost(), lost)
  assert.ok(readFileSync(join(quarantineDir, 'tables', 'tables.db')).equals(damaged))
  assert.equal(await repair(), undefined)
})

test('a repair that was interrupted between its two renames loses no further rows', async (t) => {
  const { dir, quarantineDir, repair, listLost, damage } = await createFixture(t)
  const lost = damage(50)
  mkdirSync(quarantineDir)
  renameSync(join(dir, 'tables'), join(quarantineDir, 'tables'))
  await repair()
  assert.deepEqual(await listLost(), lost)
})

test('a truncated file keeps the rows of its remaining pages', async (t) => {
  const { file, repair, listLost } = await createFixture(t)
  const rest = readFileSync(file).subarray(0, 20 * pageBytes)
  writeFileSync(file, rest)
  await repair()
  const lost = rows.filter(({ bytes }) => !rest.includes(bytes)).map(({ owner }) => owner)
  assert.ok(lost.length < rows.length)
  assert.deepEqual(await listLost(), lost)
})

test('a missing or overwritten file is replaced by an empty one', async (t) => {
  const { file, quarantineDir, repair, listLost } = await createFixture(t)
  for (const destroy of [() => rmSync(file), () => writeFileSync(file, 'x'.repeat(pageBytes))]) {
    destroy()
    assert.equal((await repair())?.keptCount, 0)
    assert.equal((await listLost()).length, rows.length)
    rmSync(quarantineDir, { recursive: true })
  }
})
