/** What an archive in tables must do, on every database. Several archives play the nodes. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { Archive } from '@settee/journal/internal/archive'
import type { ArchiveCursor, ArchiveOptions, ArchiveQuery } from '@settee/journal/internal/archive'
import { Tables } from '@settee/journal/internal/tables'
import { createManualClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { explainFailure, openTableDatabase } from '../../src/server/engine/table-database.ts'
import { testArchiveGroups } from './archive-group-rules.ts'
import { codec, itemOf, layout, range, startMs, statusOf, type Item } from './archive-items.ts'

/** The record with the id N is command N of the journal. Nothing runs unless a clock is advanced. */
function createCluster(stack: AsyncDisposableStack, databaseUrl: string) {
  const url = `${databaseUrl}${databaseUrl.includes('?') ? '&' : '?'}cluster=${randomUUID()}`
  const tables = stack.adopt(new Tables(openTableDatabase(url)), (one) => one.close())
  const sql = async (text: string, ...values: string[]) =>
    (await tables.query('read', text, [tables.cluster, ...values])).rows
  async function startNode(isLeading: boolean, options: Partial<ArchiveOptions<Item>> = {}) {
    const clock = createManualClock(startMs)
    let [index, restored] = [0, { items: [] as Item[], completeSince: 0 }]
    const table = { tables, name: 'toy', layout, isLeading: () => node.isLeading }
    const archive = new Archive({
      dir: null,
      codec,
      listRestored: () => restored,
      clock,
      table,
      ...options,
    })
    const node = {
      archive,
      clock,
      isLeading,
      add(from: number, to: number, toItem = itemOf) {
        for (const id of range(from, to)) {
          index = id - 1
          archive.add(toItem(id))
        }
        index = to
      },
      restore(from: number, to: number) {
        index = to
        restored = { items: range(from, to).map(itemOf), completeSince: startMs + from }
        archive.onRestored()
      },
      /** Lets the node's timers run until the condition holds. */
      runUntil: (condition: () => unknown) =>
        until(async () => {
          clock.advance(250)
          return await condition()
        }),
      search: (query: Partial<ArchiveQuery<Item>> = {}) =>
        archive.search({ matches: () => true, limit: 1000, ...query }),
      /** For a node whose clock is not being advanced. */
      gaps: async () =>
        (await archive.status()).gaps.map(({ from, to }) => [from && from - startMs, to - startMs]),
    }
    await archive.open(() => index)
    stack.defer(() => {
      node.isLeading = false
      return archive.close()
    })
    return node
  }
  const storedIds = async () =>
    (await sql('SELECT ord FROM settee_archive_toy WHERE cluster = ? ORDER BY ord')).map(
      ({ ord }) => Number(ord),
    )
  return { tables, sql, startNode, storedIds }
}

type Cluster = ReturnType<typeof createCluster>

const rules: Record<string, (cluster: Cluster, stack: AsyncDisposableStack) => Promise<void>> = {
  async 'a new leader writes what the former one did not, and the former one doubles nothing'({
    startNode,
    storedIds,
  }) {
    const [first, second] = [await startNode(true), await startNode(false)]
    first.add(1, 300)
    await first.archive.flush()
    first.add(301, 320)
    second.add(1, 330)
    assert.equal((await second.search()).items.length, 330)
    second.clock.advance(250)
    await until(() => second.archive.unwritten().length === 30)
    assert.equal((await storedIds()).length, 300)
    second.isLeading = true
    await Promise.all([second.archive.flush(), first.archive.flush()])
    assert.deepEqual(await storedIds(), range(1, 330))
    assert.deepEqual([(await first.archive.status()).count, await first.gaps()], [330, []])
  },

  async 'a leader that stops waits for the work that its archive has begun'({ startNode, sql }) {
    const leader = await startNode(true)
    leader.clock.advance(250)
    await leader.archive.close()
    assert.equal((await sql('SELECT head FROM settee_archive WHERE cluster = ?')).length, 1)
  },

  async 'a follower writes if the leader does not'({ startNode, storedIds }) {
    const follower = await startNode(false)
    follower.add(1, 5)
    await follower.runUntil(() => follower.archive.unwritten().length === 0)
    assert.deepEqual(await storedIds(), range(1, 5))
  },

  async 'a snapshot beyond the written records leaves a gap, which a follower fills'({
    startNode,
    storedIds,
  }) {
    const [first, follower, restarted] = [
      await startNode(true),
      await startNode(false),
      await startNode(true),
    ]
    first.add(1, 10)
    await first.archive.flush()
    restarted.restore(8, 12)
    await restarted.archive.flush()
    assert.deepEqual([await storedIds(), await first.gaps()], [range(1, 12), []])
    restarted.restore(20, 22)
    await restarted.archive.flush()
    assert.deepEqual(await first.gaps(), [[12, 20]])
    follower.add(1, 22)
    await follower.archive.flush()
    assert.deepEqual(await storedIds(), range(1, 22))
  },

  async 'a locked table bounds the memory, is reported, and leaves a recorded gap'({
    startNode,
    storedIds,
    tables,
  }) {
    const leader = await startNode(true, { maxBacklogBytes: 1000 })
    leader.add(1, 2)
    await leader.archive.flush()
    await tables.transaction(async (query) => {
      await query('SELECT head FROM settee_archive WHERE cluster = ? FOR UPDATE', [tables.cluster])
      leader.add(3, 50)
      leader.clock.advance(20_000)
      assert.match(leader.archive.tableProblems.write!.message, /have waited/)
      assert.equal(leader.archive.unwritten().length, 10)
    })
    await until(() => leader.archive.unwritten().length === 0)
    assert.deepEqual(
      [await storedIds(), await leader.gaps()],
      [[1, 2, ...range(41, 50)], [[3, 40]]],
    )
    assert.equal(leader.archive.tableProblems.write, undefined)
  },

  async 'records that have waited for the whole database are not reported when it is back'({
    startNode,
    tables,
  }) {
    const leader = await startNode(true)
    leader.add(1, 2)
    await leader.archive.flush()
    await tables.transaction(async (query) => {
      await query('SELECT head FROM settee_archive WHERE cluster = ? FOR UPDATE', [tables.cluster])
      leader.add(3, 4)
      Object.defineProperty(tables, 'isFailing', { value: true, writable: true })
      leader.clock.advance(20_000)
      Object.assign(tables, { isFailing: false })
      assert.equal(leader.archive.tableProblems.write, undefined)
      leader.clock.advance(20_000)
      assert.match(leader.archive.tableProblems.write!.message, /have waited/)
    })
    await until(() => leader.archive.unwritten().length === 0)
  },

  async 'the leader reports missing views if their connection fails twice while the database works'({
    startNode,
    tables,
  }) {
    const lost = explainFailure(tables.shown, new Error('the connection is lost'))
    const prepare = tables.prepare.bind(tables)
    let [attemptCount, isLost] = [0, true]
    tables.prepare = (schema) => {
      if (schema.name !== 'views of toy') return prepare(schema)
      attemptCount++
      return isLost ? Promise.reject(lost) : prepare(schema)
    }
    Object.defineProperty(tables, 'isFailing', { value: true, writable: true })
    const leader = await startNode(true)
    const problem = () => leader.archive.tableProblems.views?.message
    async function problemAfter(count: number) {
      await leader.runUntil(() => attemptCount === count)
      return problem()
    }
    assert.equal(await problemAfter(2), undefined)
    Object.assign(tables, { isFailing: false })
    assert.deepEqual(
      [problem(), await problemAfter(3), await problemAfter(4)],
      [undefined, undefined, lost.message],
    )
    Object.assign(tables, { isFailing: true })
    assert.equal(problem(), undefined)
    Object.assign(tables, { isFailing: false })
    leader.isLeading = false
    assert.equal(problem(), undefined)
    leader.isLeading = true
    assert.equal(problem(), lost.message)
    isLost = false
    await leader.runUntil(() => problem() === undefined)
  },

  async 'ids and journal indexes that a restore uses again are stored again'({
    startNode,
    storedIds,
  }) {
    const [before, after] = [await startNode(true), await startNode(false)]
    before.add(1, 4)
    await before.archive.flush()
    after.add(1, 2)
    after.add(3, 3, (id) => ({ ...itemOf(id), at: startMs + 99, key: 'again' }))
    await after.archive.flush()
    assert.deepEqual(await storedIds(), [1, 2, 3, 3, 4])
    assert.deepEqual(
      (await before.search()).items.map(({ key }) => key),
      ['k-4', 'again', 'k-2', 'k-1'],
    )
  },

  async 'searches page through every match once, also when each page reaches its time limit'({
    startNode,
  }) {
    const leader = await startNode(true, { maxScannedRows: 70, maxSearchMs: 0 })
    leader.add(1, 300)
    await leader.archive.flush()
    leader.add(301, 303)
    const cases: Partial<ArchiveQuery<Item>>[] = [
      {},
      { columns: { status: 'failed' }, matches: (one) => statusOf(one) === 'failed' },
      { columns: { status: 'fine', name: 'toy' }, matches: (one) => statusOf(one) === 'fine' },
      { columns: { part: '-30' }, matches: ({ key }) => key.includes('-30') },
      { columns: { key: 'k-7' }, orOrder: 9, matches: ({ id }) => id === 7 || id === 9 },
      { since: startMs + 50, until: startMs + 60, matches: ({ id }) => id >= 50 && id < 65 },
    ]
    for (const { matches = () => true, ...hints } of cases) {
      const found: number[] = []
      const slowMatches = (item: Item): boolean => (leader.clock.advance(0.001), matches(item))
      let before: ArchiveCursor | undefined
      do {
        const page = await leader.search({ ...hints, matches: slowMatches, limit: 100, before })
        assert.equal(page.unreadable, undefined)
        found.push(...page.items.map(({ id }) => id))
        before = page.next
      } while (before !== undefined)
      assert.deepEqual(
        found,
        range(1, 303)
          .filter((id) => matches(itemOf(id)))
          .toReversed(),
        JSON.stringify(hints),
      )
    }
  },

  async 'odd texts are stored, stay different, and are found'({ startNode, sql }) {
    const long = '账'.repeat(999)
    // prettier-ignore
    const keys = ['a', 'A', 'a ', 'á', 'a\0', 'a\\u0000', 'a\ud800', 'a\ufffd', 'a😀', 'a😁', "a'%_\\", `${long}1`, `${long}2`]
    const leader = await startNode(true)
    leader.add(1, keys.length, (id) => ({
      ...itemOf(id),
      key: keys[id - 1]!,
      data: [keys[id - 1]!],
    }))
    await leader.runUntil(() =>
      sql('SELECT 1 AS one FROM settee_toys WHERE cluster = ?').catch(() => undefined),
    )
    await leader.archive.flush()
    for (const key of keys) {
      const { items } = await leader.search({ columns: { key } })
      assert.deepEqual(
        items.map(({ data }) => data),
        [[key]],
      )
      assert.ok(
        (await leader.search({ columns: { part: key } })).items.some((one) => one.key === key),
      )
    }
    const rows = await sql(
      "SELECT toy_key, CONCAT(input, '') AS json FROM settee_toys WHERE cluster = ? ORDER BY id",
    )
    for (const { toy_key: key, json } of rows.slice(0, -2))
      assert.equal(JSON.parse(String(json)), key)
    assert.deepEqual(
      rows.slice(4, 7).map((row) => row['toy_key']),
      ['a\\u0000', 'a\\u005cu0000', 'a\\ud800'],
    )
  },

  async 'a large record is stored in parts, listed without them, and reported if one is damaged'({
    startNode,
    sql,
  }) {
    const size = Number(process.env['ARCHIVE_RECORD_MIB'] ?? 1)
    const item = {
      ...itemOf(1),
      data: range(0, 2 * size).map((i) => `${i}"账`.padEnd(2 ** 19, 'x')),
    }
    const leader = await startNode(true)
    leader.add(1, 1, () => item)
    await leader.archive.flush()
    assert.ok((await leader.search()).items[0]!.data.every((text, i) => text === item.data[i]))
    const [row] = await sql('SELECT input FROM settee_archive_toy WHERE cluster = ?')
    assert.ok(JSON.parse(String(row!['input'])) === item.data[0])
    await sql('DELETE FROM settee_archive_part WHERE cluster = ? AND part = 1')
    assert.deepEqual((await leader.search({ isAbridged: true })).items, [{ ...item, data: [] }])
    assert.match((await leader.search()).unreadable!, /ord = 1 .* is unreadable/)
  },

  async 'old records are removed with their parts, and size 0 removes all'({
    startNode,
    storedIds,
    sql,
  }) {
    const leader = await startNode(true, { maxAgeMs: 3_600_000 })
    leader.add(1, 1, (id) => ({ ...itemOf(id), data: ['x'.repeat(70_000)] }))
    leader.add(2, 2100)
    leader.add(2101, 2102, (id) => ({ ...itemOf(id), at: startMs + 3_600_000 }))
    await leader.archive.flush()
    leader.clock.advance(3_700_000)
    await leader.runUntil(async () => (await storedIds()).length === 2)
    const { count, oldestAt } = await leader.archive.status()
    assert.deepEqual([count, oldestAt], [2, startMs + 3_600_000])
    assert.deepEqual(await sql('SELECT part FROM settee_archive_part WHERE cluster = ?'), [])
    const off = await startNode(true, { maxBytes: 0 })
    await off.runUntil(async () => (await storedIds()).length === 0)
  },

  async 'held records outlive their age until they are released, and stored keys are found'({
    startNode,
    storedIds,
  }) {
    const held = new Set([2, 2050])
    const keyed = { ...codec, idOf: ({ id }: Item) => id }
    const options = { codec: keyed, maxAgeMs: 3_600_000, listHeld: () => held }
    const leader = await startNode(true, options)
    leader.add(1, 2060, (id) => ({ ...itemOf(id), key: `held-${id}` }))
    await leader.archive.flush()
    const findKeys = (ids: number[]) =>
      Promise.all(ids.map(async (id) => leader.archive.mayHaveKey(`held-${id}`)))
    const ids = range(2001, 2200)
    assert.deepEqual(
      await findKeys(ids),
      ids.map((id) => id <= 2060),
    )
    leader.clock.advance(3_700_000)
    await leader.runUntil(async () => (await storedIds()).length === 2)
    assert.deepEqual(await findKeys([1, 2, 2050]), [false, true, true])
    assert.partialDeepStrictEqual(await leader.archive.status(), {
      count: 2,
      oldestAt: startMs + 2,
    })
    held.delete(2)
    leader.clock.advance(60_000)
    await leader.runUntil(async () => (await storedIds()).length === 1)
    assert.partialDeepStrictEqual(await leader.archive.status(), {
      count: 1,
      oldestAt: startMs + 2050,
    })
  },

  async 'an erasure covers stored records and late ones, but no later use of the key'({
    startNode,
  }) {
    const [leader, late] = [await startNode(true), await startNode(false)]
    const withKey = (id: number): Item => ({ ...itemOf(id), key: id === 1 ? 'other' : 'ada' })
    leader.add(1, 25, withKey)
    await leader.archive.flush()
    leader.archive.erase({ subject: 'ada', at: startMs + 26 })
    assert.equal(await leader.archive.finishErasures(), undefined)
    late.add(1, 27, withKey)
    await late.archive.flush()
    const { items } = await leader.search()
    assert.deepEqual(
      [items.length, items.flatMap(({ data }) => data)],
      [27, ['secret-27', 'secret-1']],
    )
  },

  async 'the files of two nodes are imported once, and close the gap before the first snapshot'(
    { startNode, storedIds },
    stack,
  ) {
    const dirs = [createTemporaryFolder(stack), createTemporaryFolder(stack)]
    for (const [i, dir] of dirs.entries()) {
      const earlier = await startNode(true, { dir, table: undefined, maxBlockRecords: 8 })
      if (i === 1) earlier.restore(10, 12)
      earlier.add(i === 0 ? 1 : 13, i === 0 ? 20 : 30)
      await earlier.archive.flush()
    }
    const second = await startNode(true, { dir: dirs[1]! })
    second.restore(28, 32)
    await second.archive.flush()
    const observer = await startNode(false)
    await second.runUntil(async () => (await observer.gaps()).join() === '0,10')
    const first = await startNode(false, { dir: dirs[0]! })
    first.restore(28, 32)
    await first.runUntil(async () => (await observer.gaps()).length === 0)
    assert.deepEqual(
      [await storedIds(), (await observer.archive.status()).count],
      [range(1, 32), 32],
    )
  },
}

export function testArchiveTables(name: string, urlOf: () => string): void {
  for (const [rule, run] of Object.entries(rules)) {
    test(`${name}: ${rule}`, async () => {
      await using stack = new AsyncDisposableStack()
      await run(createCluster(stack, urlOf()), stack)
    })
  }
  testArchiveGroups(name, urlOf)
}
