/**
 * `bash .ci/run [--long] [NAME...] [OPTION...]`: runs `npm run check`, the unit, system and
 * integration tests, and the short form of each interop program and simulation. It needs Debian, Go
 * and micromamba, and as root it installs the rest. The last line is `N passed, N failed`.
 *
 * `--long`            Runs everything: also the long tests, more kills and seeds, MariaDB, the full
 *                   interop programs, Kubernetes, mutants, benchmarks and the manual's site.
 * `--changed [BASE]`  Runs `npm run check`, `npm test`, the shop, and the slower checks that the
 *                   changes since BASE own.
 * `NAME...`           Selects the steps whose names begin with NAME, such as `sim` or 'interop rpc',
 *                   or else the test files whose paths do, such as `packages/work/mq`.
 * `--except NAME`     Omits those. It can be repeated.
 * `--shard I/N`       Selects the Ith of N parts, which are balanced by the recorded durations.
 * `--resume`          Runs only the checks that have not yet passed on this tree.
 * `--minutes M`       Ends within M minutes, and leaves the other checks for `--resume`.
 * `--status`          Lists the checks that have not yet passed, and exits 0 if there are none.
 * `--record`          Copies the durations of the stored results to scripts/testing/durations.json.
 *
 * Results are appended to .ci/results/local.jsonl. To use them on another machine, copy that file
 * into the same folder there, under any name that ends with `.jsonl`.
 */
import '../answer-help.ts'
import { join } from 'node:path'
import { listChangedFiles } from '../testing/changed-files.ts'
import { selectChecks } from '../testing/ownership.ts'
import { readDurations, recordDurations } from '../testing/schedule.ts'
import { findTestFiles } from '../testing/tiers.ts'
import { openRepository } from '../tidy/repository.ts'
import { rootDirectory as root } from '../tool.ts'
import { raiseDurations, type Check } from './check.ts'
import { listChangedChecks, listLongChecks, listShortChecks } from './checks.ts'
import { readOptions, selectByName, type Options } from './options.ts'
import * as report from './report.ts'
import { appendResults, findStatuses, findStopped, isLeft, readResults } from './results.ts'
import type { Outcome, Result, Status } from './results.ts'
import { runChecks } from './run-checks.ts'
import { describePlan, selectShard } from './shards.ts'
import type { EndedStep, Step } from './steps.ts'
import { identifyTree, isOutput, kindOf, listEditedFiles, resultsFolder } from './tree.ts'
import { stampTree, type Stamps, type Tree } from './tree.ts'
import { judgeRun } from './verdict.ts'

const installation = {
  prepare: { words: ['npm', 'run', 'prepare'] },
  tools: { words: ['npm', 'run', 'precheck'] },
  setup: { words: ['npm', 'run', 'setup:integration'] },
}

const folder = join(root, resultsFolder)
const checkout = { repository: openRepository(root), testFiles: findTestFiles() }
const tree = identifyTree(root)
const durations = readDurations()
const readText = (file: string): string => checkout.repository.read(file)!
/** Each source gets other seeds, and a resumed run repeats a seed that has failed. */
const firstSeed = 1 + Number.parseInt(tree.source.slice(0, 7), 16)

const { options, all, selected } = readCommandLine()
const stampsAtStart = new Map<Step, Stamps>()
if (options.shard.count > 1) console.log(describePlan(options.shard, durations))
if (options.action === 'record') record()
else if (options.action === 'status') printStatus()
else await run()

function readCommandLine(): { options: Options; all: Check[]; selected: Check[] } {
  try {
    const given = readOptions(process.argv.slice(2))
    const checks = listChecks(given)
    const ofShard = selectShard(selectByName(checks, given), given.shard, durations, readText)
    return { options: given, all: checks, selected: ofShard }
  } catch (error) {
    console.error(`${(error as Error).message}\nSee: bash .ci/run --help`)
    process.exit(2)
  }
}

function listChecks({ form, base }: Options): Check[] {
  if (form === 'short') return listShortChecks(checkout)
  if (form === 'long') return listLongChecks(checkout, firstSeed)
  const changes = listChangedFiles(base)
  const files = changes.files.filter((path) => !isOutput(path))
  console.log(`Files that have changed since ${changes.base}: ${files.length}`)
  const owned = selectChecks(checkout.repository, checkout.testFiles, files)
  for (const { kind, name, reason } of owned) console.log(`${kind} ${name}: ${reason}`)
  return listChangedChecks(checkout, owned)
}

function readStatuses(): Map<Check, Status> {
  const statuses = findStatuses(all, readResults(folder, console.error), tree)
  return new Map(selected.map((check) => [check, statuses.get(check)!]))
}

function record(): void {
  const passed = readResults(folder, console.error).filter(
    (one) => one.passed > 0 && one.failed === 0,
  )
  const known = [...listShortChecks(checkout), ...listLongChecks(checkout, firstSeed)]
  const seconds = new Map(passed.map((result) => [result.check, result.seconds]))
  recordDurations(seconds, new Set(known.map(({ name }) => name)))
  console.log(`Recorded the latest durations of ${seconds.size} checks that have passed.`)
}

function printStatus(): void {
  const statuses = readStatuses()
  console.log(report.formatStatus(statuses, durations, options.wanted.length > 0))
  process.exitCode = statuses.values().some(isLeft) ? 1 : 0
}

async function run(): Promise<void> {
  const stamps = stampTree(root)
  const before = readStatuses()
  const checks = selected.filter((one) => options.action === 'run' || isLeft(before.get(one)!))
  console.log(`To run on the source ${tree.source}: ${report.describeWork(checks, durations)}`)
  const interruption = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => interruption.abort())
  process.stdout.on('error', () => interruption.abort())
  const steps: EndedStep[] = []
  const stored = readResults(folder, () => {})
  const stopped = findStopped(stored, tree)
  const isDeferred = (check: Check): boolean =>
    options.action === 'resume' && (before.get(check) === 'failed' || stopped.has(check.name))
  if (checks.length > 0) {
    await runChecks(checks, {
      root,
      installation,
      durations: raiseDurations(checks, durations, stopped),
      readText,
      deferred: new Set(checks.filter(isDeferred)),
      seconds: options.seconds - elapsedSeconds(),
      signal: interruption.signal,
      onStart(step, logFile) {
        stampsAtStart.set(step, stampTree(root))
        console.log(report.formatStart(step, logFile, durations))
      },
      onOutcomes: (step, outcomes) => keepResults(step, outcomes, stored.at(-1)),
      onEnd(step) {
        steps.push(step)
        console.log(report.formatStep(step))
      },
    })
  }
  console.log(report.formatSummary(steps, elapsedSeconds()))
  const edited = listEditedFiles(root, stamps)
  if (edited.length > 0) console.log(report.formatEdited(edited))
  if (interruption.signal.aborted) console.log('\nThe run was interrupted; continue with --resume.')
  const statuses = readStatuses()
  console.log(`\n${report.formatLeft(statuses, durations)}`)
  const verdict = judgeRun(checks, steps, statuses, options.seconds < Infinity)
  console.log(verdict.text)
  process.exitCode = verdict.hasPassed && !interruption.signal.aborted ? 0 : 1
}

/** A result is kept only if the files that its check reads have been those of the run's start. */
function keepResults(step: Step, outcomes: readonly Outcome[], latest: Result | undefined): void {
  const content = identifyTree(root)
  const editedKinds = listEditedFiles(root, stampsAtStart.get(step)!).map(kindOf)
  const isSame = (kind: keyof Tree): boolean =>
    content[kind] === tree[kind] && !editedKinds.includes(kind)
  const valid = step.checks.filter(
    (one) => isSame('source') && (!one.readsProse || isSame('prose')),
  )
  const names = new Set(valid.map(({ name }) => name))
  const kept = outcomes.filter(({ check }) => names.has(check))
  if (kept.length < outcomes.length) {
    console.log(`Files have changed during the run, so results of ${step.name} are not kept.`)
  }
  appendResults(join(folder, 'local.jsonl'), tree, kept, latest)
}

function elapsedSeconds(): number {
  return Number(process.env['INSTALL_SECONDS'] ?? 0) + process.uptime()
}
