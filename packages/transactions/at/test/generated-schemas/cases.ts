/** The tests that run seeds on a database, and those that show that the checks find faults. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { removeConstraintLocks } from '@settee/tx/internal/resource'
import type { Application } from './application.ts'
import type { Database } from './database.ts'
import { openMysql } from './mysql-database.ts'
import { openPostgres } from './postgres-database.ts'
import type { Dialect } from './schema.ts'
import { formatFailure, runSeed } from './seed.ts'

const seedsPerTest = 50

const events = [
  ['branch: done', 'branch: violation', 'branch: lock conflict', 'race: done'],
  ['outside: done', 'outside: lock conflict'],
  ['ledger: committed read', 'ledger: refused read', 'ledger: refused caught error'],
  ['ledger: outside write', 'ledger: repeated local transaction'],
  ['commit of several branches', 'rollback of several branches'],
].flat()

const undoneEverywhere = [
  ['superuser', 'owner', 'writer', 'several statements', 'insert', 'update', 'delete', 'upsert'],
  ['primary key', 'unique key', 'composite key', 'foreign key in the key', 'partitions'],
  ['cycle', 'self-reference', 'cascade over several levels', 'update of a reference'],
  ['ON DELETE CASCADE', 'ON DELETE SET NULL', 'ON UPDATE CASCADE', 'ON UPDATE SET NULL'],
  ['plain index', 'collation', 'renumbering', 'revision trigger', 'lower trigger'],
].flat()

const undoneOn: Record<Dialect, readonly string[]> = {
  postgres: [
    ['partial index', 'expression index', 'equal nulls index', 'exclusion index'],
    ['deferred constraint', 'audit trigger', 'counter trigger', 'no key', 'update of a key'],
    ['view', 'function', 'procedure', 'lock first'],
  ].flat(),
  mysql: ['prefix index', 'expression index'],
  mariadb: ['prefix index', 'lock first'],
}

const plantedFaults = [
  ['branches without constraint locks', dropConstraintLocks, /^a rollback (?:is stuck|has not)/],
  ['writers that ignore global locks', ignoreLocks, /^a rollback (?:is stuck|has not)/],
  ['a rollback that undoes nothing', keepChanges, /^a rollback has not restored/],
  ['reads that are not checked', skipReadChecks, /^a commit depends on a rolled-back value/],
] as const

/** The seeds of the long tests. `.ci/run seeds` repeats these tests with fresh seeds. */
export const longSeeds: string = process.env['SCHEMA_SEEDS'] ?? '1-400'

/** @param seeds the first and the last one, as in `1-30`. */
export function testGeneratedSchemas(dialect: Dialect, seeds: string): void {
  const [firstSeed, lastSeed] = seeds.split('-').map(Number) as [number, number]
  assert.ok(firstSeed <= lastSeed, `the seeds must be a range such as 1-30, not "${seeds}"`)
  describe(`generated schemas on ${dialect}`, () => {
    let database: Database
    const seen = new Set<string>()
    before(async () => {
      database = await (dialect === 'postgres' ? openPostgres() : openMysql(dialect))
    })
    after(() => database?.[Symbol.asyncDispose]())

    for (let first = firstSeed; first <= lastSeed; first += seedsPerTest) {
      const last = Math.min(first + seedsPerTest - 1, lastSeed)
      test(`seeds ${first} to ${last} commit as without Settee, and roll back completely`, async () => {
        for (let seed = first; seed <= last; seed++) {
          const failure = await runSeed(database, seed, { count: (event) => seen.add(event) })
          if (failure !== undefined) assert.fail(formatFailure(failure))
        }
      })
    }

    test('the seeds have met conflicts, and have undone changes with each feature', () => {
      const undone = [...undoneEverywhere, ...undoneOn[dialect]].map((name) => `undone: ${name}`)
      assert.deepEqual([...new Set([...events, ...undone]).difference(seen)], [])
    })

    for (const [name, plantFault, problem] of plantedFaults) {
      test(`the checks notice ${name}`, async () => {
        for (let seed = firstSeed; seed <= lastSeed; seed++) {
          const failure = await runSeed(database, seed, { plantFault })
          if (failure !== undefined && problem.test(failure.problem)) return
        }
        assert.fail('no seed has noticed the fault')
      })
    }
  })
}

function dropConstraintLocks({ tx }: Application): void {
  const { port } = tx.resources
  const register = port.registerBranch.bind(port)
  port.registerBranch = (branch) =>
    register({ ...branch, lockKeys: removeConstraintLocks(branch.lockKeys) })
}

function ignoreLocks({ tx }: Application): void {
  tx.resources.port.isLockable = () => Promise.resolve(true)
}

function keepChanges({ tx, commit }: Application): void {
  tx.rollback = (xid) => commit(xid).then(() => ({ xid, status: 'finished' }))
}

function skipReadChecks({ tx }: Application): void {
  Object.assign(tx.resources, { readSetOf: () => undefined })
}
