/** What the archives of one node must do when they share their statements, on every database. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Archive } from '@settee/journal/internal/archive'
import { Tables, type Purpose, type Query } from '@settee/journal/internal/tables'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { Databases } from '../../src/server/database/databases.ts'
import { SharedTables } from '../../src/server/engine/table-database.ts'
import { codec, itemOf, layout, range, startMs, type Item } from './archive-items.ts'
import { JournalFixture } from './fixture.ts'

/** MySQL has a statement for this many rows. */
const partitionCount = 4
const modules = ['toy', 'game']
const sharedWrite = ['BEGIN', 'SELECT', 'INSERT', 'INSERT', 'UPDATE', 'SELECT', 'COMMIT']

/** Starts a node with an archive for each partition and module. Each has written the record 1. */
async function startNode(fixture: JournalFixture, isLeading = true) {
  const [clock, relay, sql] = [
    createManualClock(startMs),
    await fixture.relay(),
    await fixture.sql(),
  ]
  const databases = fixture.adopt(new Databases(), (one) => one.close())
  /** After `cutAt` statements, the connections are cut, and the last answer is lost. */
  const traffic = { verbs: [] as string[], cutAt: 0 }
  class WatchedTables extends SharedTables {
    override use<Result>(purpose: Purpose, work: (query: Query) => Promise<Result>) {
      const watch =
        (query: Query): Query =>
        async (text, values) => {
          const answer = await query(text, values)
          if (traffic.verbs.push(text.split(' ')[0]!) !== traffic.cutAt) return answer
          relay.cut()
          throw new Error('the answer is lost')
        }
      return super.use(purpose, (query) => work(watch(query)))
    }
  }
  let index = 0
  async function openPartition(number: number) {
    const fence = { ...(await fixture.writer(`${fixture.url}-${number}`)).fence }
    const place = databases.locate(`${relay.url}-${number}`)
    const tables = new Tables(new WatchedTables(place, { readFence: () => fence }))
    return { fence, tables }
  }
  async function openArchive(tables: Tables, name: string) {
    const table = { tables, name, layout, isLeading: () => isLeading }
    const listRestored = () => ({ items: [], completeSince: 0 })
    const archive = new Archive({ dir: null, codec, listRestored, clock, table })
    await fixture.adopt(archive, (one) => one.close()).open(() => index)
    archive.add(itemOf(1))
    await archive.flush()
    archives.push(archive)
  }
  const archives: Archive<Item>[] = []
  const partitions = await Array.fromAsync(range(1, partitionCount), openPartition)
  for (const { tables } of partitions) for (const name of modules) await openArchive(tables, name)
  traffic.verbs = []
  const countWaiting = () => archives.filter((one) => one.unwritten().length > 0).length
  return {
    clock,
    sql,
    traffic,
    partitions,
    archives,
    openArchive,
    countWaiting,
    /** Adds the next record to every archive, and lets the timer fire. */
    addToAll() {
      index++
      for (const archive of archives) archive.add(itemOf(index + 1))
      clock.advance(250)
    },
    /** A flush ignores the pause after a failure, so the clock can stand still. */
    untilWritten: () =>
      until(async () => {
        await Promise.all(archives.map((one) => one.flush()))
        return countWaiting() === 0
      }),
  }
}

type TestNode = Awaited<ReturnType<typeof startNode>>

async function assertStored({ archives, untilWritten }: TestNode, count: number): Promise<void> {
  await untilWritten()
  for (const archive of archives) {
    const { items } = await archive.search({ matches: () => true, limit: 100 })
    assert.deepEqual(items, range(1, count).map(itemOf).toReversed())
    const status = await archive.status()
    assert.deepEqual([status.count, status.gaps], [count, []])
  }
}

const rules: Record<string, (node: TestNode, fixture: JournalFixture) => Promise<void>> = {
  async 'a node writes all archives in one transaction, and reads once a minute when idle'(node) {
    node.addToAll()
    await until(() => node.countWaiting() === 0)
    assert.deepEqual(node.traffic.verbs.splice(0), sharedWrite)
    node.clock.advance(60_000 - node.clock.monotonic() - 1)
    await setImmediate()
    node.clock.advance(1)
    await until(() => node.traffic.verbs.length > 0)
    node.addToAll()
    await until(() => node.countWaiting() === 0)
    assert.deepEqual(node.traffic.verbs, ['SELECT', ...sharedWrite])
    await assertStored(node, 3)
  },

  async 'a follower reads all heads with one statement'(node, fixture) {
    const follower = await startNode(fixture, false)
    for (const one of [node, follower]) {
      one.addToAll()
      await until(() => one.countWaiting() === 0)
    }
    assert.deepEqual(follower.traffic.verbs, ['SELECT'])
  },

  async 'a shared write that is cut after any statement stores each record once'(node) {
    for (const cutAt of range(1, sharedWrite.length)) {
      Object.assign(node.traffic, { verbs: [], cutAt })
      node.addToAll()
      await until(() => node.traffic.verbs.length >= cutAt)
      assert.deepEqual(node.traffic.verbs.slice(0, cutAt), sharedWrite.slice(0, cutAt))
      await assertStored(node, cutAt + 1)
    }
  },

  async 'a locked head delays no other archive'(node) {
    const { cluster } = node.partitions[1]!.tables
    await node.sql('BEGIN')
    await node.sql(
      `SELECT 1 FROM settee_archive WHERE cluster = '${cluster}' AND archive = 'toy' FOR UPDATE`,
    )
    node.addToAll()
    await until(() => node.countWaiting() === 1)
    assert.equal(node.traffic.verbs.filter((verb) => verb === 'COMMIT').length, 1)
    await node.sql('COMMIT')
    await assertStored(node, 2)
  },

  async 'a server that lacks commits of one partition gets only the records of the others'(node) {
    const { fence, tables } = node.partitions[2]!
    fence.last++
    node.addToAll()
    await until(() => node.countWaiting() <= modules.length)
    const rows = await node.sql(
      `SELECT 1 FROM settee_archive_toy WHERE cluster = '${tables.cluster}'`,
    )
    assert.equal(rows.length, 1)
    fence.last--
    await assertStored(node, 2)
  },

  async 'two archives with the same head count the records of both'(node) {
    await node.openArchive(node.partitions[0]!.tables, 'toy')
    const twins = [node.archives[0]!, node.archives.at(-1)!]
    for (const [i, archive] of twins.entries()) archive.add(itemOf(2 + i))
    await assertStored({ ...node, archives: twins }, 3)
  },
}

export function testArchiveGroups(name: string, urlOf: () => string): void {
  for (const [rule, run] of Object.entries(rules)) {
    test(`${name}: ${rule}`, async () => {
      await using fixture = new JournalFixture(urlOf())
      await run(await startNode(fixture), fixture)
    })
  }
}
