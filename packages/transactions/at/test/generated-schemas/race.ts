/**
 * Runs global transactions at the same time, with real waits for locks. The seed fixes their
 * statements but not their order, so the checks are those that hold for every order.
 */
import assert from 'node:assert/strict'
import { messageOf } from '@settee/kit'
import type { Application } from './application.ts'
import type { Choices } from './choices.ts'
import { runLocally } from './database.ts'
import { compareDumps, findRemainder, readDump } from './dump.ts'
import { checkEmpty, type Count, type Step } from './interleaving.ts'
import { generateStatements } from './statements.ts'

export async function runRace(
  application: Application,
  choices: Choices,
  count: Count,
  onStep: (step: Step, outcome: string) => void,
): Promise<void> {
  const { database, schema, tx } = application
  const pool = application.openPool(300)
  const dump = await readDump(database.plain, schema)
  const undone = ['P', 'Q', 'R']
  const kept = choices.chance(0.5) ? ['S', 'outside'] : []

  async function runWriter(writer: string): Promise<void> {
    const source = { choices, schema, dump, writer }
    // The manual lists this limit: an explicit transaction outside is not checked again at its commit.
    const isDeferred = schema.tables.some(({ uniques, foreignKeys }) =>
      [...uniques, ...foreignKeys].some(({ timing }) => timing.endsWith('DEFERRED')),
    )
    const maxLength = writer === 'outside' && isDeferred ? 1 : Infinity
    const actions = Array.from({ length: 4 }, () => generateStatements(source).slice(0, maxLength))
    const work = async (): Promise<void> => {
      for (const action of actions) {
        const outcome = await runLocally(pool, action, application.warmUp)
        onStep({ writer, action }, outcome.kind)
        count(`race: ${outcome.kind}`)
        if (outcome.kind === 'error') assert.fail(`in a race: ${messageOf(outcome.error)}`)
      }
    }
    if (writer === 'outside') return work()
    const xid = await application.begin(writer)
    await application.join(xid, work)
    if (undone.includes(writer)) {
      onStep({ writer, action: 'rollback' }, (await tx.rollback(xid)).status)
    } else {
      await application.commit(xid)
      onStep({ writer, action: 'commit' }, 'done')
    }
  }

  for (const result of await Promise.allSettled([...undone, ...kept].map(runWriter)))
    if (result.status === 'rejected') throw result.reason
  await application.checkEnd()
  const changes = findRemainder([compareDumps(dump, await readDump(database.plain, schema))])
  const isWrong = (row: string): boolean =>
    kept.length === 0 || undone.some((writer) => row.includes(`"writer":"${writer}"`))
  const wrong = new Map([...changes].filter(([row]) => isWrong(row)))
  checkEmpty(wrong, 'concurrent rollbacks have not restored the rows')
}
