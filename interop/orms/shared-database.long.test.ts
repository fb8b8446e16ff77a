/** What migration tools do to Settee's schema. docs/embedded/shared-database.md has the results. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { suite, test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { EntitySchema as MikroEntity } from '@mikro-orm/core'
import { MikroORM as MariadbOrm } from '@mikro-orm/mariadb'
import { MikroORM as PostgresOrm } from '@mikro-orm/postgresql'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres } from '@settee/databases/postgres'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import knex, { type Knex } from 'knex'
import { Sequelize } from 'sequelize'
import { createApp } from 'settee'
import { DataSource, EntitySchema } from 'typeorm'

type Dialect = 'postgres' | 'mysql'
/** Brings the application's database to a model with the one table `account`. */
type Tool = (url: string, dialect: Dialect) => Promise<unknown>

const folder = join(import.meta.dirname, 'generated', 'shared-database')
mkdirSync(join(folder, 'migrations', '0_init'), { recursive: true })
const write = (name: string, text: string): void => writeFileSync(join(folder, name), text)
const providers = { postgres: 'postgresql', mysql: 'mysql' }
const viewCount = 9
const createAccount = 'CREATE TABLE account (id int PRIMARY KEY)'

function runTool(program: string, ...args: string[]): Promise<unknown> {
  const path = join(import.meta.dirname, 'node_modules', program)
  const env = { ...process.env, CHECKPOINT_DISABLE: '1' }
  return promisify(execFile)(process.execPath, [path, ...args], {
    cwd: folder,
    env,
    timeout: 120_000,
  })
}

function prisma(...args: string[]): Tool {
  return (url, dialect) => {
    const datasource = { url: dialect === 'postgres' ? `${url}?schema=public` : url }
    write('prisma.config.mjs', `export default ${JSON.stringify({ datasource })}`)
    write('migrations/0_init/migration.sql', createAccount)
    write(
      'schema.prisma',
      `datasource db {\nprovider = "${providers[dialect]}"\n}\nmodel account {\nid Int @id\n}`,
    )
    return runTool('prisma/build/index.js', ...args)
  }
}

const drizzle: Tool = (url, dialect) => {
  const [prefix, type] = dialect === 'mysql' ? ['mysql', 'int'] : ['pg', 'integer']
  write(
    'schema.ts',
    `import * as core from 'drizzle-orm/${prefix}-core'
    export const account = core.${prefix}Table('account', { id: core.${type}().primaryKey() })`,
  )
  const flags = [`--dialect=${providers[dialect]}`, '--schema=schema.ts', `--url=${url}`]
  return runTool('drizzle-kit/bin.cjs', 'push', '--force', ...flags)
}

const typeorm: Tool = async (url, type) => {
  const entities = [
    new EntitySchema({ name: 'account', columns: { id: { type: 'int', primary: true } } }),
  ]
  const source = new DataSource({ type, url, entities, dropSchema: true, synchronize: true })
  await source.initialize()
  await source.destroy()
}

const openKnex = (connection: string, dialect: Dialect): Knex =>
  knex({ client: dialect === 'mysql' ? 'mysql2' : 'pg', connection })

const knexMigrations: Tool = async (url, dialect) => {
  const database = openKnex(url, dialect)
  const migrationSource = {
    getMigrations: async () => ['init'],
    getMigrationName: String,
    getMigration: async () => ({
      up: (one: Knex) => one.raw(createAccount),
      down: (one: Knex) => one.schema.dropTable('account'),
    }),
  }
  try {
    await database.migrate.latest({ migrationSource })
    await database.migrate.rollback({ migrationSource }, true)
    await database.migrate.latest({ migrationSource })
  } finally {
    await database.destroy()
  }
}

const sequelize: Tool = async (url) => {
  const database = new Sequelize(url, { logging: false })
  database.define('account', {}, { freezeTableName: true })
  try {
    await database.getQueryInterface().dropAllTables()
    await database.sync({ force: true })
  } finally {
    await database.close()
  }
}

function mikroOrm(ignoreSchema: string[]): Tool {
  return async (clientUrl, dialect) => {
    const entities = [
      new MikroEntity({ name: 'Account', properties: { id: { type: 'number', primary: true } } }),
    ]
    const options = { clientUrl, entities, schemaGenerator: { ignoreSchema } }
    const orm = await (dialect === 'mysql' ? MariadbOrm : PostgresOrm).init(options)
    try {
      await orm.schema.refresh()
      await orm.schema.update()
    } finally {
      await orm.close()
    }
  }
}

const tools: Readonly<Record<string, Tool>> = {
  'prisma db push': prisma('db', 'push'),
  'drizzle-kit push --force': drizzle,
  'prisma migrate reset': prisma('migrate', 'reset', '--force'),
  'dropSchema and synchronize of TypeORM': typeorm,
  'migrations of Knex': knexMigrations,
  'dropAllTables and sync of Sequelize': sequelize,
}

/** Lets a control plane create its tables and views. */
async function install(
  t: TestContext,
  server: { url: string; stop(): Promise<void> },
  dialect: Dialect,
) {
  const url = new URL('/shop', server.url).href
  const [administration, database] = [openKnex(server.url, dialect), openKnex(url, dialect)]
  t.after(() => database.destroy().then(() => server.stop()))
  await administration.raw('CREATE DATABASE shop').finally(() => administration.destroy())
  const listTables = (schema: string) =>
    database('information_schema.tables')
      .select('table_name as name')
      .where('table_schema', schema)
      .orderBy('name')
  const embeddedSettings = {
    schema: 'own',
    'mq.store': 'database',
    'http.port': 0,
    data: createTemporaryFolder(t),
  }
  const app = await createApp({ name: 'shop', embedded: url, embeddedSettings }).start({
    argv: ['--log.level=error'],
  })
  await until(
    async () => (await listTables('own').where('table_type', 'VIEW')).length >= viewCount,
  ).finally(() => app.stop())
  const describe = async () => [await listTables('own'), await database('own.settee_lease')]
  const before = await describe()
  const account = `${dialect === 'mysql' ? 'shop' : 'public'}.account`
  return {
    url,
    listTables,
    expectUntouched: (name: string, tool: Tool) =>
      t.test(name, async () => {
        await database.raw(`DROP TABLE IF EXISTS ${account}`)
        await tool(url, dialect)
        assert.deepEqual(await database(account), [])
        assert.deepEqual(await describe(), before)
      }),
  }
}

suite('migration tools leave the schema alone', () => {
  test('on PostgreSQL', async (t) => {
    const site = await install(t, await startPostgres(), 'postgres')
    for (const [name, tool] of Object.entries(tools)) await site.expectUntouched(name, tool)
    await site.expectUntouched('MikroORM with ignoreSchema', mikroOrm(['own']))
    await t.test('but MikroORM without ignoreSchema drops its tables', async () => {
      await mikroOrm([])(site.url, 'postgres')
      assert.deepEqual(await site.listTables('own'), [])
    })
  })

  test('on MySQL', async (t) => {
    const site = await install(t, await startMysql(), 'mysql')
    for (const [name, tool] of Object.entries(tools)) await site.expectUntouched(name, tool)
  })

  test('on MariaDB', async (t) => {
    const site = await install(t, await startMariadb(), 'mysql')
    await site.expectUntouched('MikroORM', mikroOrm([]))
  })
})
