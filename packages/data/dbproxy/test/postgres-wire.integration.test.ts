import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { createSecureContext } from 'node:tls'
import { promisify } from 'node:util'
import { createCertificate } from '@settee/wire/internal/secure'
import { login, startFixture } from './support/postgres-wire.ts'

test('psql lists, describes, copies and merges over TLS', async () => {
  await using fixture = await startFixture()
  const { cert, key } = createCertificate(login.host)
  const { port } = await fixture.listen({ tls: () => createSecureContext({ cert, key }) })
  async function psql(commands: readonly string[], input?: string): Promise<string> {
    const url = `postgres://${login.user}@${login.host}:${port}/wire?sslmode=require`
    const flags = ['-XAt', '-vON_ERROR_STOP=1', ...commands.map((command) => `-c${command}`)]
    const env = { PATH: process.env['PATH'], PGPASSWORD: login.password, LC_ALL: 'C.UTF-8' }
    const running = promisify(execFile)('psql', [...flags, url], { env })
    running.child.stdin!.end(input)
    return (await running).stdout
  }

  assert.match(await psql(['\\dt']), /^public\|items\|table\|/m)
  assert.match(await psql(['\\d items']), /^id\|bigint\|\|not null/m)
  assert.equal(await psql(['SELECT count(*), sum(id) FROM items']), '400|80200\n')
  const copies = [
    'CREATE TABLE notes (note text)',
    '\\copy notes from pstdin',
    '\\copy notes to stdout',
  ]
  assert.equal(await psql(copies, 'a\nb\n'), 'CREATE TABLE\nCOPY 2\na\nb\n')
  assert.equal(await psql(['\\copy items from pstdin'], '401\tnew\t1\n'), 'COPY 1\n')
  await assert.rejects(psql(['\\copy items from pstdin where id > 0']), /ERROR: [^]*HINT: /)
})
