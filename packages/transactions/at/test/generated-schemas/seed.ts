/** Runs one seed, and reduces and describes its failure. */
import { messageOf } from '@settee/kit'
import { startApplication, type Application } from './application.ts'
import { createChoices, type Choices } from './choices.ts'
import type { Database } from './database.ts'
import { readDump } from './dump.ts'
import { generateSteps, Interleaving, type Count, type Step } from './interleaving.ts'
import { runLedger } from './ledger.ts'
import { runRace } from './race.ts'
import { formatSchema } from './schema-sql.ts'
import { generateSchema, type Schema } from './schema.ts'

interface Scenario {
  readonly seed: number
  readonly schema: Schema
  readonly setup: readonly string[]
  /** The steps of an earlier run, or the choices that generate them. */
  readonly steps: readonly Step[] | Choices
}

export interface Failure extends Scenario {
  readonly steps: readonly Step[]
  readonly problem: string
  readonly log: readonly string[]
}

export interface SeedOptions {
  readonly count?: Count
  /** Breaks the application, to show that the checks notice it. */
  readonly plantFault?: (application: Application) => unknown
}

export function runSeed(
  database: Database,
  seed: number,
  options: SeedOptions = {},
): Promise<Failure | undefined> {
  const choices = createChoices(seed)
  const schema = generateSchema(choices, database.dialect)
  return runScenario(
    database,
    { seed, schema, setup: formatSchema(schema), steps: choices },
    options,
  )
}

async function runScenario(
  database: Database,
  scenario: Scenario,
  { count = () => {}, plantFault }: SeedOptions = {},
): Promise<Failure | undefined> {
  const { seed, schema, setup, steps: source } = scenario
  const steps: Step[] = []
  const log: string[] = []
  const onStep = ({ writer, action }: Step, outcome: string): void => {
    const text = typeof action === 'string' ? action : action.map(({ sql }) => sql).join('; ')
    log.push(`${writer}: ${text} -- ${outcome}`)
  }
  await using application = await startApplication(database, schema)
  try {
    await database.install(schema, setup)
    await plantFault?.(application)
    const run = new Interleaving(application, await readDump(database.plain, schema), count)
    for (const step of 'pick' in source ? generateSteps(source, schema, run) : source) {
      steps.push(step)
      onStep(step, await run.run(step))
    }
    if (!run.hasOpenTransactions) await application.checkEnd()
    if ('pick' in source && seed % 5 === 0) await runRace(application, source, count, onStep)
    if ('pick' in source) await runLedger(application, source, count, (line) => log.push(line))
    return undefined
  } catch (error) {
    if (log.length < steps.length) onStep(steps.at(-1)!, 'FAILS')
    return { ...scenario, steps, problem: messageOf(error), log: [...log, ...application.warnings] }
  }
}

/** Removes each step, statement, index and trigger without which the same problem occurs. */
export async function reduceFailure(database: Database, failure: Failure): Promise<Failure> {
  let smallest = failure
  const kindOf = ({ problem }: Failure): string => problem.split('\n')[0]!.replaceAll(/\d+/g, '')
  async function attempt(change: Partial<Scenario>): Promise<boolean> {
    const next = await runScenario(database, { ...smallest, ...change })
    if (next !== undefined && kindOf(next) === kindOf(failure)) smallest = next
    return smallest === next
  }
  if (!(await attempt({}))) return failure
  for (let index = failure.steps.length - 1; index >= 0; index--) {
    const { steps } = smallest
    if (index >= steps.length || (await attempt({ steps: steps.toSpliced(index, 1) }))) continue
    const { writer, action } = steps[index]!
    if (typeof action === 'string' || action.length === 1) continue
    for (const statement of action)
      if (await attempt({ steps: steps.with(index, { writer, action: [statement] }) })) break
  }
  // MySQL has loaded the rows without checking foreign keys, so all of them must stay.
  const needed = database.dialect === 'postgres' ? /^CREATE TABLE/ : /^(?:CREATE TABLE|INSERT)/
  for (const sql of failure.setup.toReversed())
    if (!needed.test(sql)) await attempt({ setup: smallest.setup.filter((one) => one !== sql) })
  return smallest
}

export function formatFailure({ seed, schema, setup, problem, log }: Failure): string {
  const { dialect, login, hasCapture } = schema
  const programs = dialect === 'postgres' && process.env['DATABASE_POSTGRES_BIN']
  const command = `npx node packages/transactions/at/test/generated-schemas/main.ts ${dialect}`
  return [
    `Seed ${seed} (${login}${hasCapture ? ', capture' : ''}): ${problem}`,
    `Replay: ${programs ? `DATABASE_POSTGRES_BIN=${programs} ` : ''}${command} --seed ${seed} --reduce`,
    ...setup.map((sql) => `${sql};`),
    ...log,
  ].join('\n')
}
