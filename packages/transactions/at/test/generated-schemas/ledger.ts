/**
 * Runs transactions that read, catch errors and repeat local transactions, at the same time as each
 * other and as writers outside. It checks that no commit depends on a value that was rolled back.
 *
 * Each change has a bit of its own, which it adds to a row, inserts, deletes or moves to another
 * group. Any amount or sum therefore shows exactly which changes a read has seen.
 */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { retryOnLockConflict } from '@settee/at/sqlite'
import { messageOf } from '@settee/kit'
import { runWithXid } from '@settee/tx'
import type { Application } from './application.ts'
import type { Choices } from './choices.ts'
import type { Count } from './interleaving.ts'

interface Change {
  readonly kind: 'add' | 'insert' | 'delete' | 'move'
  readonly bit: bigint
  readonly id: number
  readonly group: number
  /** Whether it is part of a commit, and no error has reported otherwise. */
  isKept: boolean
}

interface Read {
  readonly sql: string
  /** Whether a row with this id, in this group, is part of the result. */
  readonly covers: (row: { id: number; group: number }) => boolean
}

/** What one transaction, or one run of a local transaction, has done without an error. */
interface Work {
  readonly changes: Change[]
  readonly seen: { readonly read: Read; readonly bits: bigint }[]
}

const elsewhere = AsyncLocalStorage.snapshot()
const busyIds = [1, 2, 3]
const expectedError =
  /^(?:SETTEE_TX_LOCK_CONFLICT|SETTEE_TX_ROLLED_BACK|40P01|ER_LOCK_DEADLOCK|planned)$/
const plannedError = (): Error => Object.assign(new Error('a planned failure'), { code: 'planned' })

export async function runLedger(
  application: Application,
  choices: Choices,
  count: Count,
  log: (line: string) => void,
): Promise<void> {
  const { plain } = application.database
  const ledger = new Ledger(application, choices, count)
  const transactions = ['P', 'Q', 'R', 'S'].map((name) => ledger.planTransaction(name))
  const writers = [...transactions, ledger.planOutsideWriter()]
  const removable = ledger.changes.filter(({ kind }) => kind === 'delete' || kind === 'move')
  const rows = [
    ...busyIds.map((id) => `(${id}, ${id % 2}, 0)`),
    ...removable.map(({ id, group, bit }) => `(${id}, ${group}, ${bit})`),
  ]
  await plain.run(`CREATE TABLE IF NOT EXISTS ledger (id INT PRIMARY KEY, part INT, amount BIGINT)`)
  if (application.schema.dialect === 'postgres') await plain.run('GRANT ALL ON ledger TO PUBLIC')
  await plain.run('DELETE FROM ledger')
  await plain.run(`INSERT INTO ledger VALUES ${rows.join(', ')}`)
  const outcomes = await Promise.allSettled(writers.map((run) => elsewhere(run)))
  for (const line of ledger.log) log(line)
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  await application.checkEnd()

  for (const { read, bits } of ledger.committed.flatMap(({ seen }) => seen)) {
    for (const change of ledger.changes.filter((one) => read.covers(one) && !one.isKept)) {
      const hasSeen = (bits & change.bit) === (removable.includes(change) ? 0n : change.bit)
      assert.ok(
        !hasSeen,
        `a commit depends on a rolled-back value: ${read.sql} saw ${sqlOf(change)}`,
      )
    }
    count('ledger: committed read')
  }
  const [[total]] = await plain.readAll(['SELECT sum(amount) AS amount FROM ledger WHERE part < 2'])
  const present = ledger.changes.filter((one) => one.isKept !== removable.includes(one))
  const expected = present.reduce((sum, { bit }) => sum + bit, 0n)
  assert.ok(
    BigInt(total.amount) === expected,
    `a change is missing, doubled or half done: the sum is ${total.amount}, not ${expected}`,
  )
}

function sqlOf({ kind, bit, id, group }: Change): string {
  if (kind === 'add') return `UPDATE ledger SET amount = amount + ${bit} WHERE id = ${id}`
  if (kind === 'insert') return `INSERT INTO ledger VALUES (${id}, ${group}, ${bit})`
  if (kind === 'move') return `UPDATE ledger SET part = 2 WHERE id = ${id}`
  return `DELETE FROM ledger WHERE id = ${id}`
}

/** Plans all work first, so that the seed fixes it whatever the order of execution. */
class Ledger {
  readonly changes: Change[] = []
  readonly committed: Work[] = []
  readonly log: string[] = []
  readonly #application: Application
  readonly #choices: Choices
  readonly #count: Count
  readonly #pool

  constructor(application: Application, choices: Choices, count: Count) {
    this.#application = application
    this.#choices = choices
    this.#count = count
    this.#pool = application.openPool(300)
  }

  planTransaction(name: string): () => Promise<void> {
    const { between, chance } = this.#choices
    const steps = Array.from({ length: between(2, 4) }, () => this.#planStep(name))
    const [fails, pauseMs] = [chance(0.3), between(0, 8)]
    return async () => {
      const work: Work = { changes: [], seen: [] }
      try {
        await this.#application.tx.run({ name }, async () => {
          for (const step of steps) await step(work)
          // Others get the time to read its changes.
          await (pauseMs === 0 ? nextTurn() : sleep(pauseMs))
          if (fails) throw plannedError()
        })
      } catch (error) {
        this.#checkExpected(name, error)
        if (/has read rows/.test(messageOf(error))) this.#count('ledger: refused read')
        if (/error was caught/.test(messageOf(error))) this.#count('ledger: refused caught error')
        return
      }
      this.log.push(`${name}: committed`)
      this.committed.push(work)
      for (const change of work.changes) change.isKept = true
    }
  }

  planOutsideWriter(): () => Promise<void> {
    const changes = [this.#planChange(), this.#planChange()]
    return async () => {
      for (const change of changes) {
        await this.#run('outside', { changes: [], seen: [] }, [change]).then(
          () => (change.isKept = true),
          (error) => this.#checkExpected('outside', error),
        )
        if (change.isKept) this.#count('ledger: outside write')
      }
    }
  }

  #planStep(name: string): (work: Work) => Promise<unknown> {
    const { pick } = this.#choices
    const { tx } = this.#application
    const statement = () => (this.#choices.chance(0.5) ? this.#planRead() : this.#planChange())
    const [first, second] = [statement(), statement()]
    const asService = (run) => elsewhere(runWithXid, tx.currentXid(), run)
    const asPart = (run) => tx.run({ name: 'part' }, run)
    const kind = pick(['statement', 'statement', 'local', 'service', 'caught', 'repeated'])
    if (kind === 'statement') return (work) => this.#run(name, work, [first])
    if (kind === 'local') return (work) => this.#run(name, work, [first, second])
    if (kind === 'service')
      return (work) =>
        asService(() => this.#run(name, work, [first]).then(() => this.#run(name, work, [second])))
    if (kind === 'caught') {
      const join = pick([asService, asPart])
      // The caller does not know of the change, but it may act on what the error tells it.
      const fail = (work) =>
        this.#run(name, { ...work, changes: [] }, [first]).then(() =>
          Promise.reject(plannedError()),
        )
      return (work) => join(() => fail(work)).catch((error) => this.#checkExpected(name, error))
    }
    const call = pick([undefined, this.#planChange('add')])
    const repeat = pick([retryOnLockConflict, (run) => run().catch(run)])
    const change = this.#planChange('add')
    return async (work) => {
      let [attempt, runCount] = [work, 0]
      await repeat(() => {
        if (++runCount === 2) this.#count('ledger: repeated local transaction')
        attempt = { changes: [], seen: [] }
        const during = call && (() => asService(() => this.#run(name, attempt, [call])))
        return this.#run(name, attempt, [first, change], during)
      })
      work.changes.push(...attempt.changes)
      work.seen.push(...attempt.seen)
    }
  }

  #planChange(
    kind: Change['kind'] = this.#choices.pick(['add', 'add', 'insert', 'delete', 'move']),
  ): Change {
    const index = this.changes.length
    const id = kind === 'add' ? this.#choices.pick(busyIds) : 10 + index
    const change = { kind, bit: 1n << BigInt(index), id, group: id % 2, isKept: false }
    this.changes.push(change)
    return change
  }

  #planRead(): Read {
    const { pick, between } = this.#choices
    const [id, group] = [pick([...busyIds, between(10, 20)]), between(0, 1)]
    const inGroup = (row) => row.group === group
    // A read by key still finds a row that has moved.
    const hasId = (row) => row.id === id && row.kind !== 'move'
    const join = 'ledger a JOIN ledger b ON b.part = a.part'
    return pick([
      { sql: `SELECT amount FROM ledger WHERE id = ${id}`, covers: hasId },
      {
        sql: `SELECT l.id AS l_id, l.amount FROM ledger l WHERE l.id IN (${id}, 0)`,
        covers: hasId,
      },
      { sql: `SELECT * FROM ledger WHERE part = ${group}`, covers: inGroup },
      { sql: `SELECT sum(amount) AS amount FROM ledger WHERE part = ${group}`, covers: inGroup },
      { sql: `SELECT b.id, b.amount FROM ${join} WHERE a.id = ${2 - group}`, covers: inGroup },
    ])
  }

  /** Runs one statement as it is, and several in a local transaction, with `during` inside. */
  async #run(name: string, work: Work, statements, during?): Promise<void> {
    using session = await this.#pool.connect()
    const isLocal = statements.length > 1
    try {
      if (isLocal) await session.run('BEGIN')
      await during?.()
      for (const one of statements) {
        const sql = one.sql ?? sqlOf(one)
        this.log.push(`${name}: ${sql}`)
        const [rows] = await session.readAll([sql])
        if ('bit' in one) work.changes.push(one)
        else
          work.seen.push({
            read: one,
            bits: rows.reduce((sum, row) => sum + BigInt(row.amount ?? 0), 0n),
          })
      }
      if (isLocal) await session.run('COMMIT')
    } catch (error) {
      if (isLocal) await session.run('ROLLBACK')
      throw error
    }
  }

  #checkExpected(name: string, error): void {
    this.log.push(`${name}: ${messageOf(error)}`)
    assert.match(String(error.code), expectedError, messageOf(error))
  }
}
