/**
 * Runs a database driver's own test suite, from a local clone, three times: with the bare driver,
 * with the wrapped driver outside of global transactions, and with each test inside a global
 * transaction.
 *
 * ```
 * this process ── fork ──► one process for each test file: the suite's own code, with a preloaded
 *      ▲                   file that replaces the driver's module with the wrapped driver
 *      └── a line of JSON for each test, in a file ◄──┘
 * ```
 *
 * Outside, a test may fail only if it fails with the bare driver too, or for a reason in
 * known-differences.ts. Inside, it may also fail with a refusal that docs/reference/sql-support.md
 * lists.
 */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, mkdtempDisposable, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTxServer } from '@settee/tx/internal/server'
import type { TestSetOptions } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import { knownDifferences, knownInside } from './known-differences.ts'
import {
  modes,
  nestedName,
  settingsVariable,
  type Mode,
  type Outcome,
  type TestSettings,
} from './test-settings.ts'

export interface DriverSuite {
  /** The name in the result table, such as `Kysely on MariaDB`. */
  readonly name: string
  /** The public repository of the tests, as `owner/name`. The clone's folder is called `name`. */
  readonly repository: string
  readonly commit: string
  /** What its tests need from npm, each with its version. */
  readonly packages: readonly string[]
  /** Runs all tests with `setup.run`. */
  run(setup: SuiteFixture): Promise<void>
}

export interface SuiteFixture {
  readonly mode: Mode
  /** The clone. */
  readonly folder: string
  /** The port at which the tests find the database of a URL, until they have ended. */
  readonly reach: (url: string) => Promise<number>
  /**
   * Runs Node with `args` and waits until it exits. The tests report their outcomes with `record`
   * of in-test.ts. A process that fails without a report counts as a failed test `name`.
   */
  readonly run: (name: string, args: readonly string[], options?: RunOptions) => Promise<void>
}

export interface RunOptions {
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
  /** Default 120,000. */
  readonly timeoutMs?: number
  /** The whole file is one test, which passes when the process ends with code 0. */
  readonly isOneTest?: boolean
}

const refusalWatch = join(import.meta.dirname, 'watch-refusals-process.ts')

/** The function that runs one interop test set. */
export type RunPart = (report: Report, options: TestSetOptions) => Promise<void>

/** Creates the interop test set for a driver's suite. */
export function runnerOf(suite: DriverSuite): RunPart {
  return (report, options) => runSuite(suite, report, options)
}

async function runSuite(
  suite: DriverSuite,
  report: Report,
  { suites }: TestSetOptions,
): Promise<void> {
  if (!report.isWanted(suite.name)) return
  const folder = findClone(suite, suites)
  installPackages(suites, suite.packages)
  const temporary = await mkdtemp(join(tmpdir(), 'settee-drivers-'))
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: (error) => report.note(`coordinator: ${error.message}`),
  })
  await coordinator.start()
  try {
    const results: Outcome[][] = []
    for (const mode of modes) {
      const outcomeFile = join(temporary, mode)
      const settings = { mode, coordinator: coordinator.address, outcomeFile }
      results.push(await runMode(suite, folder, settings))
    }
    judge(suite, report, results as [Outcome[], Outcome[], Outcome[]])
  } finally {
    await coordinator.stop()
    await rm(temporary, { recursive: true })
  }
}

/** The tests with the bare driver, which finds its database through `reach`; default directly. */
export async function runBare(
  suite: DriverSuite,
  suites: string,
  reach?: SuiteFixture['reach'],
): Promise<Outcome[]> {
  const folder = findClone(suite, suites)
  installPackages(suites, suite.packages)
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'settee-drivers-'))
  const outcomeFile = join(temporary.path, 'bare')
  return await runMode(suite, folder, { mode: 'bare', coordinator: '', outcomeFile }, reach)
}

/** @throws with instructions for cloning, if the clone is missing. */
function findClone({ repository, commit }: DriverSuite, suites: string): string {
  const name = repository.split('/')[1]!
  const url = `https://github.com/${repository}`
  const howTo =
    `git clone ${url} DIR/${name} && git -C DIR/${name} checkout ${commit}, ` +
    'and add --suites DIR'
  if (suites === '') throw new Error(`The tests of ${repository} are run from a clone: ${howTo}.`)
  const folder = join(suites, name)
  const head = spawnSync('git', ['-C', folder, 'rev-parse', 'HEAD']).stdout?.toString().trim()
  if (head === commit) return folder
  const what = existsSync(folder) ? `is at ${head}, not at ${commit}` : 'is missing'
  throw new Error(`${folder} ${what}: ${howTo}.`)
}

/** Installs next to the clones, where Node resolves the packages from each of them. */
function installPackages(suites: string, packages: readonly string[]): void {
  const missing = packages.filter((one) => {
    const name = one.slice(0, one.lastIndexOf('@'))
    return !existsSync(join(suites, 'node_modules', name))
  })
  if (missing.length === 0) return
  // Under `npm run`, npm passes the omit=peer of our .npmrc on.
  const options = ['--include=peer', '--save-exact', '--ignore-scripts']
  const args = ['install', '--prefix', suites, ...options, ...missing]
  const { status } = spawnSync('npm', args, { stdio: 'inherit' })
  if (status !== 0) throw new Error(`npm could not install ${missing.join(' ')} in ${suites}`)
}

async function runMode(
  suite: DriverSuite,
  folder: string,
  settings: TestSettings,
  reach: SuiteFixture['reach'] = async (url) => Number(new URL(url).port),
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  let processes = 0
  await suite.run({
    mode: settings.mode,
    folder,
    reach,
    async run(name, args, options = {}) {
      const outcomeFile = `${settings.outcomeFile}-${++processes}`
      await writeFile(outcomeFile, '')
      const failure = await runProcess(args, { ...settings, outcomeFile }, options)
      const lines = (await readFile(outcomeFile, 'utf8')).split('\n').filter(Boolean)
      const found = lines.map((line) => JSON.parse(line) as Outcome)
      if (options.isOneTest === true) {
        found.push({ test: name, ...(failure !== undefined && { error: failure }) })
      } else if (failure !== undefined && found.every(({ error }) => error === undefined)) {
        found.push({ test: name, error: failure })
      }
      outcomes.push(...found)
    },
  })
  return outcomes
}

/** @returns why the process failed, with the end of its output. */
async function runProcess(
  args: readonly string[],
  settings: TestSettings,
  { cwd, env = {}, timeoutMs = 120_000 }: RunOptions,
): Promise<string | undefined> {
  const child = spawn(process.execPath, ['--import', refusalWatch, ...args], {
    ...(cwd !== undefined && { cwd }),
    env: { ...process.env, ...env, [settingsVariable]: JSON.stringify(settings) },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let printed = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => (printed = (printed + chunk.toString()).slice(-4000)))
  }
  const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
  const status = await new Promise<string>((resolve) => {
    child.once('close', (code, signal) => resolve(String(code ?? signal)))
  })
  clearTimeout(timer)
  return status === '0' ? undefined : `ended with ${status}: ${printed}`
}

function judge(
  suite: DriverSuite,
  report: Report,
  [bare, outside, inside]: readonly [Outcome[], Outcome[], Outcome[]],
): void {
  const passedBare = new Set(bare.filter(isPassed).map(({ test }) => test))
  const refused = bare.filter(({ test }) => {
    const outcome = outcomeOf(test, inside)
    return !isPassed(outcome) && wasRefused(outcome)
  })
  const count = (outcomes: readonly Outcome[]): string =>
    `${outcomes.filter(isPassed).length} / ${bare.length}`
  report.row(
    ['suite', 'bare', 'wrapped, outside', 'wrapped, inside', 'refused'],
    [suite.name, count(bare), count(outside), count(inside), String(refused.length)],
  )
  // A suite may skip all of its tests, for example when it cannot log in.
  if (passedBare.size === 0) report.fail(`${suite.name}, bare: no test passed`, bare[0]?.error)
  const known = knownDifferences[suite.name] ?? {}
  const inTransactions = knownInside[suite.name] ?? {}
  for (const [mode, outcomes] of [
    ['outside', outside],
    ['inside', inside],
  ] as const) {
    for (const test of passedBare) {
      const outcome = outcomeOf(test, outcomes)
      const isAllowed =
        test in known || (mode === 'inside' && (wasRefused(outcome) || test in inTransactions))
      if (isPassed(outcome) || isAllowed) report.count()
      else report.fail(`${suite.name}, ${mode}: ${test}`, outcome.error)
    }
  }
}

/** A test that never ran inherits the refusals of the failed test that should have created it. */
function outcomeOf(test: string, outcomes: readonly Outcome[]): Outcome {
  const found = outcomes.find((outcome) => outcome.test === test)
  if (found !== undefined) return found
  const outer = outcomes.find((one) => !isPassed(one) && test.startsWith(nestedName(one.test, '')))
  return { test, error: 'it did not run', refusals: outer?.refusals ?? [] }
}

const listOfForms = readFileSync(
  join(import.meta.dirname, '../../../docs/reference/sql-support.md'),
  'utf8',
)

/**
 * Whether the documentation lists the refusal. Compares the remedy, because the reason contains
 * test-specific names.
 */
function wasRefused({ refusals = [] }: Outcome): boolean {
  return refusals.some((reason) => listOfForms.includes(reason.slice(reason.lastIndexOf('; '))))
}

function isPassed({ error }: Outcome): boolean {
  return error === undefined
}

/** Calls `run` for each item, with at most `width` calls in progress. */
export async function runEach<Item>(
  width: number,
  items: readonly Item[],
  run: (item: Item) => Promise<void>,
): Promise<void> {
  const queue = items.values()
  const work = async (): Promise<void> => {
    for (const item of queue) await run(item)
  }
  await Promise.all(Array.from({ length: width }, work))
}
