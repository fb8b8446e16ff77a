/** Lists the checks of the short form, the long form and `--changed`. All are found by path. */
import { posix } from 'node:path'
import { maxSurvivorsOf, targets } from '../mutants/targets.ts'
import type { SelectedCheck } from '../testing/ownership.ts'
import { tierCommands, tierOf, type Tier } from '../testing/tiers.ts'
import type { Repository } from '../tidy/repository.ts'
import type { Check, Command, Queue } from './check.ts'
import * as longForm from './long-form.ts'
import { readsProse } from './prose.ts'

export interface Checkout {
  readonly repository: Repository
  readonly testFiles: readonly string[]
}

/** The tests that read these variables have higher defaults, or are repeated by the long form. */
const shortRounds = { UNDO_SEEDS: '60', DIFFERENTIAL_SEEDS: '3' }
const envOfTier: Readonly<Record<Tier, Command['env']>> = {
  unit: {},
  system: shortRounds,
  integration: { ...shortRounds, KILL_ROUNDS: '3' },
  long: {},
}
const mutantCount = 200

export function listShortChecks(checkout: Checkout): Check[] {
  return [
    ...listChecksOfBothForms(checkout),
    ...listPrograms(checkout, 'interop')
      .filter(({ isLongOnly }) => !isLongOnly)
      .map((program) => shortInterop(checkout, program)),
    ...listPrograms(checkout, 'sim').map(({ name }) => shortSimulation(name)),
  ]
}

/** @param firstSeed where the seeds of each simulation start. */
export function listLongChecks(checkout: Checkout, firstSeed: number): Check[] {
  const onMariadb = [...filesOf(checkout, 'integration'), ...longForm.testsOnMariadb]
  return [
    ...listChecksOfBothForms(checkout),
    ...filesOf(checkout, 'long').map((file) => testCheck(checkout, file)),
    ...onMariadb.map((file) =>
      testCheck(checkout, file, 'MariaDB', { env: { DATABASE_MYSQL_FLAVOUR: 'mariadb' } }),
    ),
    ...longForm.testsOnPlainMachine.map((file) => plainTest(checkout, file)),
    ...longForm.repeatedTests.flatMap((test) => repeatTest(checkout, test)),
    ...Object.entries(longForm.shopRuns).map(([name, flags]) => shopRun(name, flags)),
    ...listMutantChecks(),
    ...listPrograms(checkout, 'interop').flatMap((program) => longInterop(checkout, program)),
    ...listPrograms(checkout, 'sim').flatMap(({ name }) =>
      divide(`sim ${name}`, simulation(`sim ${name}, long`, name, 'long', `--seed=${firstSeed}`)),
    ),
    { ...npmRun('documentation site', 'compute', 'docs:site'), readsProse: true },
    ...listPrograms(checkout, 'bench').flatMap(({ name }) =>
      divide(`bench ${name}`, npmRun(`bench ${name}`, 'alone', 'bench', name)),
    ),
    npmRun('bench mq database, peers', 'alone', 'bench', 'mq', 'database', '64', '1', 'bulk'),
    npmRun('bench mq database, growth', 'alone', 'bench', 'mq', 'database', 'steady', 'backlog'),
  ]
}

export function listChangedChecks(checkout: Checkout, selected: readonly SelectedCheck[]): Check[] {
  const interop = listPrograms(checkout, 'interop').filter(({ isLongOnly }) => !isLongOnly)
  return [
    staticChecks,
    ...filesOf(checkout, 'unit').map((file) => testCheck(checkout, file)),
    { ...shopRun('once', []), queue: 'system' },
    ...selected.flatMap(({ kind, name }) => {
      if (kind === 'sim') return shortSimulation(name)
      if (kind !== 'interop') return testCheck(checkout, name)
      return interop.filter((one) => one.name === name).map((one) => shortInterop(checkout, one))
    }),
  ]
}

function listChecksOfBothForms(checkout: Checkout): Check[] {
  const { repository, testFiles } = checkout
  const audit = shopRun('once, plain machine', ['--db', 'sharded', '--mesh', '--python'])
  return [
    staticChecks,
    ...testFiles.filter((file) => tierOf(file) !== 'long').map((file) => testCheck(checkout, file)),
    ...testFiles
      .filter((file) => /^\/\/ CI repeats this file without a locale/m.test(repository.read(file)!))
      .map((file) => plainTest(checkout, file)),
    { ...audit, command: { ...audit.command, isPlain: true } },
  ]
}

const staticChecks: Check = { ...npmRun('check', 'compute', 'check'), readsProse: true }

function npmRun(name: string, queue: Queue, script: string, ...words: string[]): Check {
  const command = { words: ['npm', 'run', script, '--', ...words] }
  return { name, step: name, queue, command, readsProse: false }
}

function shopRun(name: string, flags: readonly string[]): Check {
  return npmRun(name, 'busy', 'start', '--once', ...flags)
}

function filesOf({ testFiles }: Checkout, tier: Tier): string[] {
  return testFiles.filter((file) => tierOf(file) === tier)
}

/** @param variant names the difference that `changes` make. */
function testCheck(
  { repository }: Checkout,
  file: string,
  variant: string = '',
  changes: Omit<Command, 'words'> = {},
): Check {
  const tier = tierOf(file)
  const suffix = variant === '' ? '' : `, ${variant}`
  const words = [...tierCommands[tier].split(' '), '--']
  return {
    name: file + suffix,
    step: (tier === 'unit' ? 'test' : tier) + suffix,
    queue: tier,
    command: { ...changes, words, env: { ...envOfTier[tier], ...changes.env } },
    file,
    readsProse: readsProse(repository, file),
  }
}

function plainTest(checkout: Checkout, file: string): Check {
  return testCheck(checkout, file, 'plain machine', { isPlain: true })
}

function repeatTest(checkout: Checkout, test: longForm.RepeatedTest): Check[] {
  return Array.from({ length: test.runCount ?? 1 }, (_, index) => {
    const env = { ...test.env, ...(index === 0 ? {} : { KILL_SEED: String(10 * index) }) }
    const variant = Object.entries(env).map((entry) => entry.join('='))
    const check = testCheck(checkout, test.file, variant.join(' '), { env })
    return { ...check, step: `repeated ${check.name}`, queue: 'repeated' }
  })
}

interface Program {
  readonly name: string
  readonly file: string
  readonly isLongOnly: boolean
}

const programFiles = {
  sim: /^packages(\/[^/]+){2}\/sim\/[^/.]+\.ts$/,
  interop: /^interop\/suites\/[^/.]+\.ts$/,
  bench: /^bench\/suites\/[^/.]+\.ts$/,
} as const

/** Omits the programs that run the tests of other repositories, because they need clones. */
function listPrograms({ repository }: Checkout, kind: keyof typeof programFiles): Program[] {
  const declares = (file: string, name: string): boolean =>
    new RegExp(`^export const ${name} = true`, 'm').test(repository.read(file)!)
  return repository.files
    .filter((file) => programFiles[kind].test(file) && !declares(file, 'needsClones'))
    .map((file) => ({
      name: posix.basename(file, '.ts'),
      file,
      isLongOnly: declares(file, 'isLongOnly'),
    }))
}

function shortSimulation(name: string): Check {
  return simulation(`sim ${name}`, name, 'short')
}

function simulation(checkName: string, name: string, seeds: string, ...flags: string[]): Check {
  return npmRun(checkName, 'compute', 'sim', name, `--seeds=${seeds}`, ...flags, '--workers=1')
}

function shortInterop(checkout: Checkout, program: Program): Check {
  return interopCheck(checkout, program, `interop ${program.name}`, '--short')
}

function longInterop(checkout: Checkout, program: Program): Check[] {
  const check = interopCheck(checkout, program, `interop ${program.name}, all`, '--all')
  const queue = program.isLongOnly ? 'alone' : 'peers'
  return divide(`interop ${program.name}`, { ...check, queue })
}

function interopCheck(checkout: Checkout, program: Program, name: string, form: string): Check {
  const check = npmRun(name, 'peers', 'interop', program.name, form)
  const build = { words: [...check.command.words, '--build'] }
  const command = { ...check.command, usesTemplates: true }
  return { ...check, command, build, readsProse: readsProse(checkout.repository, program.file) }
}

function listMutantChecks(): Check[] {
  return [...targets].flatMap(([target, { longSeed }]) => {
    if (longSeed === undefined) return []
    const name = `mutants ${target}`
    const flags = [`--count=${mutantCount}`, `--seed=${longSeed}`]
    const survivors = { total: name, limit: maxSurvivorsOf(mutantCount) }
    return divide(name, { ...npmRun(name, 'busy', 'mutants', target, ...flags), survivors })
  })
}

/** @param program the key in {@link longForm.shardCounts}. */
function divide(program: string, check: Check): Check[] {
  const count = longForm.shardCounts[program]
  if (count === undefined) return [check]
  return Array.from({ length: count }, (_, index) => {
    const shard = `${index + 1}/${count}`
    const name = `${check.name} ${shard}`
    const words = [...check.command.words, `--shard=${shard}`]
    return { ...check, name, step: name, command: { ...check.command, words } }
  })
}
