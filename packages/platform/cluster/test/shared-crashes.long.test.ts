/** A node is killed or frozen at each point of a statement that its journals share. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { startRelay, type RelayedConnection } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { insist, JournalFixture } from './support/fixture.ts'

const program = fileURLToPath(new URL('support/writing-process.ts', import.meta.url))
/** Where the statement is cut. With PostgreSQL, its last five bytes ask for the commit. */
const points = { 'before it is sent': 0, 'before its commit': -5, 'before its answer': Infinity }

interface Crash {
  readonly write: 'append' | 'renewal'
  readonly signal: 'SIGKILL' | 'SIGSTOP'
  readonly cutAt: number
}

for (const [name, start] of Object.entries({
  PostgreSQL: startPostgres,
  MySQL: startMysqlFamily,
})) {
  test(`${name} keeps each confirmed batch once, and fences a late one`, async (t) => {
    const server = await start()
    t.after(() => server.stop())
    for (const write of ['append', 'renewal'] as const)
      for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
        for (const [point, cutAt] of Object.entries(points))
          await t.test(`${write}: ${signal} ${point}`, (one) =>
            crash(one, server, { write, signal, cutAt }),
          )
  })
}

async function crash(t: TestContext, server: DatabaseServer, { write, signal, cutAt }: Crash) {
  await using stack = new AsyncDisposableStack()
  const fixtures = [0, 1, 2].map(() => stack.use(new JournalFixture(server.url)))
  const holders: string[] = []
  let held: { connection: RelayedConnection; rest: Buffer } | undefined
  const relay = await startRelay(t, server.port, {
    filterRequest(bytes, connection) {
      const isShared = holders.filter((id) => bytes.includes(id)).length > 1
      if (held || !isShared || bytes.includes('word') !== (write === 'append')) return bytes
      node.child.kill(signal)
      held = { connection, rest: bytes.subarray(cutAt) }
      return bytes.subarray(0, cutAt)
    },
  })
  const urls = fixtures.map(({ url }) => url.replace(`:${server.port}/`, `:${relay.port}/`))
  const node = startNode(t, [program, ...urls], { env: { TMPDIR: createTemporaryFolder(t) } })
  const countConfirmed = ({ name }: JournalFixture) =>
    node.output.split(`confirmed ${name}`).length - 1
  await until(() => fixtures.every((one) => countConfirmed(one) > 3))
  const engines = await Promise.all(fixtures.map((one) => one.engine()))
  for (const engine of engines) holders.push((await engine.readLease(0)).leader)
  const { connection, rest } = await until(() => held)

  // A frozen node keeps its last journal, so its late statement has rows of both kinds.
  const taken = signal === 'SIGKILL' ? fixtures : fixtures.slice(0, -1)
  const takeOver = async (fixture: JournalFixture) => {
    const { a, journal } = await insist(() => fixture.leader())
    await a.add('successor')
    await journal.stop()
  }
  await Promise.all(taken.map(takeOver))
  if (signal === 'SIGSTOP') {
    const [kept, countBefore] = [fixtures[2]!, countConfirmed(fixtures[2]!)]
    connection.target.write(rest)
    node.child.kill('SIGCONT')
    await until(() => taken.every(({ name }) => node.output.includes(`ended ${name}`)))
    await until(() => countConfirmed(kept) > countBefore + 3)
    await node.kill()
    await takeOver(kept)
  }
  for (const fixture of fixtures) {
    const { words } = (await fixture.node()).a
    assert.equal(
      words.findIndex((word, i) => word !== `word ${i}`),
      words.length - 1,
    )
    assert.equal(words.at(-1), 'successor')
    assert.ok(words.length > countConfirmed(fixture))
  }
}
