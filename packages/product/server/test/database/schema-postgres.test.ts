/** A schema of its own in PostgreSQL. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { connect } from './installation.ts'
import { createSite, followAdvice, otherSchema, prepare } from './schema-rules.ts'
import { testSchemaSetting, testSchemaWithWork } from './schema-rules.ts'

const server = await startPostgres()
after(() => server.stop())

testSchemaSetting(server.url)
testSchemaWithWork(server.url)

test("a schema with the user's name does not capture the application's tables", async (t) => {
  const { url, urlOf, name, listTables } = await createSite(t, server.url)
  await followAdvice(urlOf(name), 'SETTEE_CLUSTER_BAD_OPTION', await connect(t, url))
  await prepare(urlOf(name))
  const application = await connect(t, url)
  await application('CREATE TABLE orders (id int)')
  assert.deepEqual(await listTables('public'), ['orders'])
})

test('journals that a search_path separates stay separate, and can move', async (t) => {
  const { url, name, first, sql } = await createSite(t, server.url)
  const odd = `"Why?'""\\表"`
  await sql(`CREATE SCHEMA ${odd} AUTHORIZATION ${name}`)
  const inPublic = await prepare(url)
  await sql(`ALTER ROLE ${name} SET search_path = ${odd}`)
  const secret = await prepare(url)
  assert.notEqual(secret, inPublic)
  await sql('DROP SCHEMA public CASCADE')
  const moved = `${url}?options=-c%20search_path=public&settee_schema=${first}`
  await followAdvice(moved, otherSchema, sql)
  assert.equal(await prepare(moved), secret)
})

test('a journal that the user may not read is not overlooked', async (t) => {
  const { adminUrl, urlOf, first, second } = await createSite(t, server.url)
  await prepare(`${adminUrl}?settee_schema=${first}`)
  for (const schema of ['', second])
    await assert.rejects(prepare(urlOf(schema)), { code: otherSchema })
  await prepare(`${urlOf(second)}&cluster=second`)
})
