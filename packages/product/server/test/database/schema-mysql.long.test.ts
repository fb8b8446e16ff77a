/** A schema of its own in MySQL or MariaDB, where it is a database. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { createSite, followAdvice, otherSchema, prepare } from './schema-rules.ts'
import { testSchemaSetting, testSchemaWithWork } from './schema-rules.ts'

const server = await startMysqlFamily()
after(() => server.stop())

testSchemaSetting(server.url)
testSchemaWithWork(server.url)

test('two databases of a server do not share a journal because they name one schema', async (t) => {
  const { adminUrl, first, second, sql } = await createSite(t, server.url)
  // This database does not exist, as during a reset by a migration tool.
  const staging = new URL(`/${encodeURIComponent("it's \\表")}`, server.url).href
  const secret = await prepare(`${adminUrl}?settee_schema=${first}`)
  assert.notEqual(await prepare(`${staging}?settee_schema=${second}`), secret)
  await followAdvice(`${staging}?settee_schema=${first}`, otherSchema, sql)
  assert.equal(await prepare(`${staging}?settee_schema=${first}`), secret)
})

test('the database of another installation is not taken for the schema', async (t) => {
  const [one, other] = [await createSite(t, server.url), await createSite(t, server.url)]
  const secret = await prepare(one.adminUrl)
  await assert.rejects(prepare(`${other.adminUrl}?settee_schema=${one.name}`), {
    code: otherSchema,
  })
  assert.equal(await prepare(one.adminUrl), secret)
  assert.notEqual(await prepare(other.adminUrl), secret)
})
