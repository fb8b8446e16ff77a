/**
 * Runs the local transactions of several open global transactions one after another, and checks
 * each against the database itself.
 *
 * A global transaction sees the branches of others, so no serial order explains the final rows.
 * Instead, each local transaction first runs without Settee and is rolled back. With Settee it must
 * then give the same results and rows, or report a lock conflict and change nothing. A global
 * rollback must remove exactly the sum of its branches' changes, and a commit must change nothing.
 */
import assert from 'node:assert/strict'
import { messageOf } from '@settee/kit'
import type { Application } from './application.ts'
import type { Choices } from './choices.ts'
import { runLocally, runStatements, type Outcome, type Pool } from './database.ts'
import { compareDumps, findRemainder, formatDifference, readDump } from './dump.ts'
import type { Difference } from './dump.ts'
import { listFeatures, type Dump, type Schema, type Table } from './schema.ts'
import { generateStatements, type Statement } from './statements.ts'

export interface Step {
  /** The name of a global transaction, or `outside` for a write with `respectGlobalLocks`. */
  readonly writer: string
  readonly action: 'commit' | 'rollback' | readonly Statement[]
}

export type Count = (event: string) => void

interface Branch {
  readonly statements: readonly Statement[]
  readonly difference: Difference
  readonly hasLockedFirst: boolean
}

export function* generateSteps(
  choices: Choices,
  schema: Schema,
  run: Interleaving,
): Generator<Step> {
  const { chance, between, pick } = choices
  const writers = ['A', 'B', 'C'].slice(0, pick([1, 2, 2, 3, 3]))
  const end = (writer: string): Step => ({ writer, action: chance(0.25) ? 'commit' : 'rollback' })
  for (let left = between(16, 28); left > 0; left--) {
    const writer = chance(0.15) ? 'outside' : pick(writers)
    yield { writer, action: generateStatements({ choices, schema, dump: run.dump, writer }) }
    if (chance(0.18)) yield end(pick(writers))
  }
  yield* writers.map(end)
}

export class Interleaving {
  dump: Dump
  readonly #application: Application
  readonly #pool: Pool
  readonly #count: Count
  readonly #open = new Map<string, { readonly xid: string; readonly branches: Branch[] }>()

  constructor(application: Application, dump: Dump, count: Count) {
    this.dump = dump
    this.#application = application
    this.#pool = application.openPool(0)
    this.#count = count
  }

  /** @returns the outcome, for the report of a failure. */
  run({ writer, action }: Step): Promise<string> {
    return typeof action === 'string' ? this.#end(writer, action) : this.#write(writer, action)
  }

  get hasOpenTransactions(): boolean {
    return this.#open.size > 0
  }

  async #write(writer: string, statements: readonly Statement[]): Promise<string> {
    if (writer !== 'outside' && !this.#open.has(writer)) {
      const xid = await this.#application.begin(writer)
      this.#open.set(writer, { xid, branches: [] })
    }
    const transaction = this.#open.get(writer)
    const [expected, expectedDump] = await this.#runWithoutSettee(statements)
    const { lockedFirst, warmUp } = this.#application
    const work = (): Promise<Outcome> => runLocally(this.#pool, statements, warmUp)
    const earlierCount = lockedFirst.size
    const outcome = await (transaction === undefined
      ? work()
      : this.#application.join(transaction.xid, work))
    const difference = await this.#readChanges()
    if (outcome.kind === 'lock conflict') {
      assert.ok(this.#mayWait(writer, statements), `needless wait: ${messageOf(outcome.error)}`)
    } else if (outcome.kind !== 'documented refusal' || transaction === undefined) {
      const [actual, wanted] = [formatOutcome(outcome), formatOutcome(expected)]
      const isSame =
        outcome.kind === 'violation' ? expected.kind === 'violation' : actual === wanted
      assert.ok(isSame, `with Settee: ${actual}\nwithout: ${wanted}`)
    }
    if (outcome.kind === 'done') {
      checkEmpty(compareDumps(expectedDump, this.dump), 'the rows differ from those without Settee')
      transaction?.branches.push({
        statements,
        difference,
        hasLockedFirst: lockedFirst.size > earlierCount,
      })
    } else {
      checkEmpty(difference, 'a failed local transaction has changed rows')
    }
    this.#count(`${transaction === undefined ? 'outside' : 'branch'}: ${outcome.kind}`)
    return outcome.kind
  }

  async #runWithoutSettee(statements: readonly Statement[]): Promise<[Outcome, Dump]> {
    const { database, schema } = this.#application
    const checkDeferred =
      schema.dialect === 'postgres' ? 'SET CONSTRAINTS ALL IMMEDIATE' : undefined
    await database.plain.run('BEGIN')
    try {
      const outcome = await runStatements(database.plain, statements, checkDeferred)
      return [outcome, outcome.kind === 'done' ? await readDump(database.plain, schema) : this.dump]
    } finally {
      await database.plain.run('ROLLBACK')
    }
  }

  /** A wait needs another transaction's branch, and a new child never waits for a mere update. */
  #mayWait(writer: string, statements: readonly Statement[]): boolean {
    const others = [...this.#open]
      .flatMap(([name, { branches }]) => (name === writer ? [] : branches))
      .flatMap((branch) => branch.statements)
    return others.some(
      (other) =>
        other.kind !== 'update of an amount' ||
        statements.some(({ kind, table }) => kind !== 'insert' || table === other.table),
    )
  }

  async #end(writer: string, decision: 'commit' | 'rollback'): Promise<string> {
    const transaction = this.#open.get(writer)
    if (transaction === undefined) return 'not begun'
    this.#open.delete(writer)
    const { xid, branches } = transaction
    if (decision === 'commit') {
      await this.#application.commit(xid)
      checkEmpty(await this.#readChanges(), 'a commit has changed rows')
    } else {
      await this.#application.rollBack(xid)
      const changes = [...branches.map(({ difference }) => difference), await this.#readChanges()]
      checkEmpty(findRemainder(changes), 'a rollback has not restored the rows')
      for (const branch of branches) this.#countUndone(branch)
    }
    this.#count(branches.length > 1 ? `${decision} of several branches` : decision)
    return 'done'
  }

  async #readChanges(): Promise<Difference> {
    const before = this.dump
    this.dump = await readDump(this.#application.database.plain, this.#application.schema)
    return compareDumps(before, this.dump)
  }

  /** Counts only what has really changed rows. */
  #countUndone({ statements, difference, hasLockedFirst }: Branch): void {
    const { tables, login } = this.#application.schema
    const changed = tables.filter(({ name }) =>
      difference.keys().some((row) => row.startsWith(name)),
    )
    if (changed.length === 0) return
    const features = new Set([login, ...changed.flatMap(listFeatures)])
    features.add(statements.length > 1 ? 'several statements' : statements[0]!.kind)
    if (hasLockedFirst) features.add('lock first')
    for (const table of changed)
      for (const name of findCascade(table, statements)) features.add(name)
    for (const feature of features) this.#count(`undone: ${feature}`)
  }
}

/** Names the action of a foreign key that has changed `child`, if only one can have done so. */
function findCascade(child: Table, statements: readonly Statement[]): string[] {
  if (statements.some(({ table }) => table === child.name)) return []
  const actions = statements.flatMap(({ table, sql }) =>
    child.foreignKeys
      .filter(({ parent }) => parent.name === table)
      .map((key) =>
        /^(?:DELETE|CALL)/.test(sql) ? `ON DELETE ${key.onDelete}` : `ON UPDATE ${key.onUpdate}`,
      ),
  )
  const causes = new Set(actions.filter((action) => /CASCADE|SET NULL/.test(action)))
  if (causes.size === 0) return ['cascade over several levels']
  return causes.size === 1 ? [...causes] : []
}

function formatOutcome(outcome: Outcome): string {
  return outcome.kind === 'done' ? JSON.stringify(outcome.results) : messageOf(outcome.error)
}

export function checkEmpty(difference: Difference, problem: string): void {
  assert.ok(difference.size === 0, `${problem}\n${formatDifference(difference)}`)
}
