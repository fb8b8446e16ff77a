/** A database for tests of schemas: with a login of chosen rights, and optionally with capture. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import type { TestPostgres } from '@settee/test-support/postgres'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { DirtyReport } from '../../../src/dirty-report.ts'
import { buildCaptureSql } from '../../../src/postgres/capture/migration.ts'
import {
  createPostgresResource,
  type PostgresOptions,
} from '../../../src/postgres/postgres-resource.ts'
import { postgresUndoLogDdl } from '../../../src/postgres/undo-table.ts'
import { MemoryCoordinator } from '../coordinator.ts'
import { isRefused, type Fixture } from './fixture.ts'
import { asOlderServer } from './older-server.ts'

export interface SchemaOptions extends Partial<PostgresOptions> {
  /** `writer` may change all rows. `replica` may also set session_replication_role. Default `owner`. */
  readonly login?: 'owner' | 'writer' | 'replica'
  readonly capture?: boolean
  readonly isOlder?: boolean
}

/** In all SQL, `@login` and `@tenant` stand for roles of this test. The login may set the tenant's. */
export async function openSchema(
  t: TestContext,
  server: TestPostgres,
  schema: string,
  { login = 'owner', capture, isOlder, ...options }: SchemaOptions = {},
) {
  const name = uniqueDatabaseName('schema')
  const expand = (sql: string) => sql.replaceAll(/@(login|tenant)/g, `${name}_$1`)
  const plain = await server.createPool(name, { max: 1 })
  const admin = async (sql: string) =>
    (await plain.query({ text: expand(sql), rowMode: 'array' })).rows
  // Test files change the shared catalog of parameter rights one at a time.
  await admin(`CREATE ROLE @tenant; CREATE ROLE @login LOGIN PASSWORD 'secret' IN ROLE @tenant;
    ${login === 'replica' ? 'LOCK pg_parameter_acl IN EXCLUSIVE MODE; GRANT SET ON PARAMETER session_replication_role TO @login' : ''}`)
  await admin(
    login === 'owner'
      ? `ALTER DATABASE ${name} OWNER TO @login; SET ROLE @login`
      : `ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO @login;
         ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO @login`,
  )
  await admin(`${postgresUndoLogDdl()}\n${schema}`)
  if (capture) await admin(await buildCaptureSql(plain))
  await admin('RESET ROLE')
  const coordinator = new MemoryCoordinator()
  const dirty: DirtyReport[] = []
  const own = server.openPool(name, { user: expand('@login'), password: 'secret' })
  const { pool, resource } = createPostgresResource({
    pool: isOlder ? asOlderServer(own) : own,
    port: coordinator,
    onDirty: (report) => dirty.push(report),
    respectGlobalLocks: true,
    lockWaitMs: 0,
    lockWaitWithRowLocksMs: 0,
    ...options,
  })
  coordinator.add(resource)
  t.after(async () => {
    await resource.close?.()
    await Promise.all([own.end(), plain.end()])
  })
  const database = { pool, plain, resource, coordinator, dirty, admin, expand }
  const actions = createActions(database)
  return { ...database, ...actions, ...createChecks(database, actions) }
}

interface Database extends Pick<Fixture, 'pool' | 'coordinator' | 'dirty'> {
  readonly admin: (sql: string) => Promise<string[][]>
  readonly expand: (sql: string) => string
}

function createActions({ pool, coordinator, dirty, admin, expand }: Database) {
  /** The rows of all tables, including the undo table, without the column `updated_at`. */
  async function dump() {
    const tables = await admin(
      "SELECT oid::regclass::text FROM pg_class WHERE relkind = 'r' AND oid >= 16384",
    )
    const parts = tables.map(
      ([table]) =>
        `SELECT $$${table} $$ || (to_jsonb(r) - 'updated_at')::text FROM ONLY ${table} r`,
    )
    return (await admin(`${parts.join(' UNION ALL ')} ORDER BY 1`)).flat()
  }

  /** Runs each text as a branch of one global transaction, which stays open. */
  async function run(...texts: string[]) {
    const { xid } = await coordinator.run(async () => {
      for (const text of texts) await pool.query(expand(text))
    })
    return xid
  }

  async function rollBack(xid: string) {
    const statuses = new Set(await coordinator.rollback(xid))
    assert.deepEqual(
      dirty.map(({ error }) => error.message),
      [],
    )
    assert.deepEqual(statuses, new Set([BranchStatus.PhaseTwo_Rollbacked]))
  }

  return { dump, run, rollBack }
}

function createChecks(
  { pool, coordinator, dirty, expand }: Database,
  { dump, run, rollBack }: ReturnType<typeof createActions>,
) {
  async function expectUndone(...texts: string[]) {
    const earlier = await dump()
    const xid = await run(...texts)
    const changed = (await dump()).filter((row) => !row.startsWith('undo_log '))
    assert.notDeepEqual(changed, earlier, `no change: ${texts.join()}`)
    await rollBack(xid)
    assert.deepEqual(await dump(), earlier, texts.join())
  }

  /** @param ending what the COMMIT of the local transaction does afterwards. */
  async function expectRefused(text: string, message: RegExp, ending = 'COMMIT') {
    const earlier = await dump()
    const client = await pool.connect()
    await coordinator
      .run(async () => {
        await client.query('BEGIN')
        await assert.rejects(client.query(expand(text)), isRefused(message), text)
        assert.equal((await client.query('COMMIT')).command, ending, text)
      })
      .finally(() => client.release(true))
    assert.deepEqual(await dump(), earlier)
  }

  /** Checks that the text meets a global lock, inside and outside of global transactions. */
  async function expectBlocked(text: string) {
    const conflict = { code: 'SETTEE_TX_LOCK_CONFLICT' }
    await assert.rejects(run(text), conflict, `inside: ${text}`)
    await assert.rejects(pool.query(expand(text)), conflict, `outside: ${text}`)
  }

  /** Checks that a rollback needs an operator and changes nothing. */
  async function expectStuck(xid: string, message: RegExp) {
    const earlier = await dump()
    assert.deepEqual(await coordinator.rollback(xid), [
      BranchStatus.PhaseTwo_RollbackFailed_Unretryable,
    ])
    const report = dirty.pop()!
    assert.match(report.error.message, message)
    assert.deepEqual(await dump(), earlier)
    return report
  }

  return { expectUndone, expectRefused, expectBlocked, expectStuck }
}

/** A PL/pgSQL trigger. `when` is such as `BEFORE UPDATE ON account`. */
export function triggerSql(name: string, when: string, body: string, each = 'ROW'): string {
  return `CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body} END $$;
    CREATE ${when.includes('DEFERRED') ? 'CONSTRAINT' : ''} TRIGGER ${name} ${when}
    FOR EACH ${each} EXECUTE FUNCTION ${name}();`
}
