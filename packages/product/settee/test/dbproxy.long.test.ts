/** `settee dbproxy` and its subcommands as real processes, against a real PostgreSQL. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { createControlPlane } from '@settee/server'
import pg from 'pg'
import { postgresBarrierDdl } from '../src/index.ts'
import { runSettee, startSettee } from './process.ts'
import { flagsOf, TestAuthority } from './support/authority.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const dir = createTemporaryFolder(stack)
const server = stack.adopt(await startPostgres(), (one) => one.stop())
const urls = { a: new URL('a', server.url).href, b: new URL('b', server.url).href }
for (const [name, url] of Object.entries(urls)) {
  await query(server.url, `CREATE DATABASE ${name}`)
  await query(
    url,
    `CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE notes (id int PRIMARY KEY)`,
  )
  await query(url, postgresBarrierDdl())
}
const orders = { key: 'id', type: 'integer', range: [{ below: 100, shard: 'a' }, { shard: 'b' }] }
const rules = { name: 'shop', shards: ['a', 'b'], tables: { orders } }
const rulesFile = write('rules.json', rules)
const config = write('config.json', {
  http: { port: 0 },
  dbproxy: { port: 0, shards: `a=${urls.a},b=${urls.b}`, users: 'app=sesame' },
})

function write(name: string, content: object | string): string {
  writeFileSync(join(dir, name), typeof content === 'string' ? content : JSON.stringify(content))
  return join(dir, name)
}

async function connect(options: string | pg.ClientConfig): Promise<pg.Client> {
  const client = new pg.Client(options).on('error', () => {})
  await client.connect()
  return client
}

async function query(url: string, text: string): Promise<unknown> {
  const client = await connect(url)
  return (await client.query(text).finally(() => client.end())).rows
}

async function expect(args: readonly string[], code: number, pattern: RegExp): Promise<void> {
  const ended = await runSettee(args)
  assert.match(ended.stdout + ended.stderr, pattern)
  assert.doesNotMatch(ended.stdout + ended.stderr, /sesame|\.ts:\d/)
  assert.equal(ended.code, code, ended.stderr)
}

async function startProxy(...flags: string[]) {
  const running = startSettee(['dbproxy', '--config', config, ...flags])
  stack.defer(async () => {
    running.child.kill('SIGKILL')
    await running.ended
  })
  const line = /^dbproxy is ready at postgres:\/\/USER:PASSWORD@(\S+), its health at (\S+)\/ready\n/
  const [, address, httpUrl] = line.exec(await running.waitFor(line))!
  return Object.assign(running, { url: `postgres://app:sesame@${address}/shop`, httpUrl: httpUrl! })
}

test('the proxy serves one shard without the control plane, all with it, and drains', async () => {
  const planePort = await freePort()
  const proxy = await startProxy(
    '--rules',
    rulesFile,
    `--url=http://127.0.0.1:${planePort}`,
    '--drain-limit=20s',
  )
  const client = await connect(proxy.url)
  await client.query('INSERT INTO orders (id) VALUES (101)')
  assert.equal((await ask(proxy.httpUrl, '/ready')).status, 200)
  assert.match((await ask(proxy.httpUrl, '/metrics')).text, /^settee_dbproxy_clients\S* 1$/m)

  const argv = [`--http.port=${planePort}`, '--log.level=off']
  await startControlPlane(stack, createControlPlane(), { argv })
  const status = () => ask(`http://127.0.0.1:${planePort}`, '/api/v1/sharding/status')
  await until(async () => (await status()).text.includes('"counts":{"one":1,'))
  await client.query('BEGIN')
  await client.query('INSERT INTO orders (id) VALUES (2), (102)')
  proxy.child.kill('SIGTERM')
  await until(() =>
    query(proxy.url, 'SELECT 1').then(
      () => false,
      () => true,
    ),
  )
  await client.query('COMMIT')
  assert.equal((await proxy.ended).code, 0)
  assert.deepEqual(await query(urls.a, 'TABLE orders'), [{ id: 2 }])
  assert.deepEqual(await query(urls.b, 'TABLE orders ORDER BY id'), [{ id: 101 }, { id: 102 }])
})

test('it is not ready while a shard is down, names that shard, and serves the others', async () => {
  const proxy = await startProxy('--rules', rulesFile)
  const isReady = async () => (await ask(proxy.httpUrl, '/ready')).status === 200
  assert.ok(await isReady())
  await query(server.url, 'ALTER DATABASE b ALLOW_CONNECTIONS false')
  try {
    await query(
      urls.a,
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'b'",
    )
    await until(async () => !(await isReady()))
    assert.match((await ask(proxy.httpUrl, '/ready')).text, /"[^"]*shard \\"b\\" does not respond/)
    assert.match(
      (await ask(proxy.httpUrl, '/metrics')).text,
      /^settee_dbproxy_shard_up\S*"b"\S* 0$/m,
    )
    assert.deepEqual(await query(proxy.url, 'SELECT id FROM orders WHERE id = 99'), [])
  } finally {
    await query(server.url, 'ALTER DATABASE b ALLOW_CONNECTIONS true')
  }
  await until(isReady)
})

test('it uses TLS with the certificate files of the process', async () => {
  const authority = stack.adopt(new TestAuthority(), (one) => one.remove())
  const proxy = await startProxy('--rules', rulesFile, ...flagsOf(authority.settingsOf('dbproxy')))
  const ssl = { ca: authority.root.cert, host: '127.0.0.1' }
  const client = await connect({ connectionString: proxy.url, ssl })
  assert.deepEqual((await client.query('SELECT 1 AS one')).rows, [{ one: 1 }])
  await client.end()
})

test('rules that would make rows unreachable are not applied, and a move loads applied rules by name', async () => {
  const plane = await startControlPlane(stack, createControlPlane(), { argv: ['--log.level=off'] })
  const url = `--url=${plane.url}`
  mkdirSync(join(dir, 'deploy/sharding'), { recursive: true })
  const apply = (notes: object, ...flags: string[]) => {
    write('deploy/sharding/shop.json', { ...rules, tables: { orders, notes } })
    return ['apply', join(dir, 'deploy'), '--yes', '--by=ada', url, ...flags]
  }
  const move = ['dbproxy', 'move', '--rules=shop', '--config', config, url]
  await query(urls.a, 'INSERT INTO notes VALUES (1), (2)')
  await expect(apply({ shard: 'b', from: { shard: 'a' } }), 0, /\+ tables\.notes = [^]*version 1/)
  await expect(
    apply({ shard: 'b' }),
    1,
    /rows unreachable: "notes" is being moved; .*--in-place notes/,
  )
  await expect(move, 0, /the tables are on b[^]*2 rows copied/)
  await expect([...move, '--status'], 0, /^notes: served from the new shards; /)
  await expect([...move, '--finish'], 0, /with --in-place notes\n$/)
  await expect(apply({ shard: 'b' }, '--in-place', 'notes'), 0, /is now version 2/)
  assert.deepEqual(await query(urls.b, 'TABLE notes ORDER BY id'), [{ id: 1 }, { id: 2 }])
})

test('explain needs no database, and points at what is refused', async () => {
  const module = write('rules.ts', `export const rules: object = ${JSON.stringify(rules)}`)
  const explain = (text: string) => ['dbproxy', 'explain', text, '--rules', module]
  await expect(
    explain('SELECT * FROM orders WHERE id = 7; SELECT * FROM orders ORDER BY id'),
    0,
    /^on one shard: a\n[^]*reads several shards: a, b\n {2}1\. /,
  )
  await expect(explain('UPDATE orders SET id = 200'), 0, /refused if a row would have to move/)
  const refused = [...explain('UPDATE orders\nSET id = rand()'), '--dialect=mysql']
  await expect(refused, 1, /^SET id = rand\(\)\n +\^\nrefused: .+/)
})

test('audit counts how the statements of a command are routed, and fails according to --fail-on', async () => {
  const script = `
    import pg from 'pg'
    import { sharded } from '@settee/dbproxy/postgres'
    const [a, b] = process.argv.slice(1).map((connectionString) => new pg.Pool({ connectionString }))
    const pool = sharded({ rules: ${JSON.stringify(rules)}, pools: { a, b }, snapshot: 'per-shard' })
    await pool.query('SELECT * FROM orders WHERE id = 1')
    for (const n of [1, 2]) await pool.query('SELECT * FROM orders WHERE id <> ' + n)
    await pool.query('UPDATE orders SET id = 7').catch(() => {})
    process.exit(0)`
  const node = [process.execPath, '--conditions=@settee/source', '--input-type=module', '-e']
  const audit = ['dbproxy', 'audit', '--fail-on=cross', '--', ...node]
  await expect(
    [...audit, script, urls.a, urls.b],
    1,
    /Refused:\n +1 {2}UPDATE [^]*\n +2 {2}SELECT [^]*\n4 statements: .* 1 refused \(25\.0 %\)[^]*these kinds: refused/,
  )
  await expect([...audit, ''], 1, /^settee: no statement was seen/)
})

for (const [flags, code, pattern] of [
  [['--help'], 0, /^Usage: settee dbproxy [^]*--rules FILE[^]*--dbproxy\.shards SECRET/m],
  [['move', '--help'], 0, /--finish /],
  [['--rules', 'missing.json'], 1, /^dbproxy: missing\.json cannot be read: .*\n$/],
  [
    ['--rules', rulesFile],
    2,
    /none is configured; set SETTEE_DBPROXY_SHARDS or --shards to a=URL,b=URL\n$/,
  ],
  [['--rules', rulesFile, '--shards', 'a=u:sesame@host'], 2, /entry 1 of --shards must be /],
] as const) {
  test(`settee dbproxy ${flags.at(-1)!.replace(dir, '')} prints a remedy`, () =>
    expect(['dbproxy', ...flags], code, pattern))
}
