/**
 * `npm run mutants -- [PACKAGE...] [--count N] [--seed S]`: shows that the tests can fail. It makes
 * N small changes, one at a time, to the pure core of each package, or to all of its code if it has
 * no core. For each change it runs the tests that reach it, and the simulation. The tests must
 * detect at least 90 %. Tests with a database need `npm run setup:integration`.
 *
 * `--jobs N` tries N mutants at a time; the default is one per processor. `--verbose` names the
 * test that detected each mutant. A package's mutants.json can define further targets.
 *
 * Each surviving mutant is printed. It means that a test is missing, that the code is unnecessary,
 * or that no test can detect it; list the last kind under "accepted" in mutants.json.
 */
import '../answer-help.ts'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { useTemporaryFolder } from '../testing/temporary-folder.ts'
import { openRepository } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { findReasons } from './accepted.ts'
import { drawMutants, type Mutant } from './draw.ts'
import { findMutants, findTests } from './packages.ts'
import { acceptedSurvivors, maxSurvivorsOf, targets } from './targets.ts'
import {
  measureTests,
  testMutant,
  type MeasuredTests,
  type Outcome,
  type TestResult,
} from './test-process.ts'

/** A progress line is printed after this many mutants. Survivors are printed immediately. */
const progressEvery = 20
/**
 * An exponent: a test file that covers a fifth more of a source file runs first, even if it takes
 * twice as long.
 */
const knowledgeWeight = 4

try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
}

/** Whether enough mutants were caught. */
async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    options: {
      count: { type: 'string', default: '200' },
      seed: { type: 'string', default: '1' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      verbose: { type: 'boolean', default: false },
    },
    allowPositionals: true,
  })
  const count = parseCount('--count', values.count)
  const jobs = parseCount('--jobs', values.jobs)
  const defaults = [...targets].flatMap(([name, { isDefault }]) => (isDefault ? name : []))
  const packages = positionals.length === 0 ? defaults : positionals
  const repository = openRepository(rootDirectory)
  const mutants = packages.flatMap((name) => findMutants(repository, name))
  const reasons = findReasons(acceptedSurvivors, packages, mutants)
  const drawn = drawMutants(mutants, count, values.seed)
  console.log(`${drawn.length} of ${mutants.length} mutants of ${packages.join(', ')}`)

  useTemporaryFolder()
  const testFiles = packages.flatMap((name) => findTests(repository, name))
  const tests = await eachInParallel(jobs, testFiles, (file) => measureTests(file, mutants))
  console.log(`${tests.length} test files pass without a change`)

  let triedCount = 0
  const outcomes = await eachInParallel(jobs, drawn, async (mutant) => {
    const reaching = findReaching(mutant, tests)
    const reason = reasons.get(mutant)
    const caught = reason === undefined ? await tryMutant(mutant, reaching) : undefined
    if (caught === undefined) {
      const seen =
        reaching.length === 0
          ? 'no test reaches it'
          : `${reaching.length} test files reach it and pass`
      printMutant(mutant, `survived: ${reason ?? seen}`)
    } else if (values.verbose || caught.outcome === 'hung') {
      printMutant(mutant, `caught, a test ${caught.outcome}: ${caught.test}`)
    }
    triedCount++
    if (triedCount % progressEvery === 0) console.log(`${triedCount} of ${drawn.length}`)
    return caught?.outcome ?? 'passed'
  })
  return summarize(outcomes, maxSurvivorsOf(drawn.length))
}

function parseCount(option: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${option} must be a whole number from 1`)
  return Number(text)
}

/**
 * The tests that reach a mutant: first the file's own, then fast ones that cover much of the file.
 */
function findReaching(mutant: Mutant, tests: readonly MeasuredTests[]): readonly MeasuredTests[] {
  const ownTests = ['.test.ts', '.system.test.ts'].map((end) => mutant.file.replace(/\.ts$/, end))
  const rankOf = ({ file, durationMs, reached }: MeasuredTests): number => {
    const known = [...reached].filter((one) => one.file === mutant.file)
    return ownTests.includes(file) ? 0 : durationMs / known.length ** knowledgeWeight
  }
  const reaching = tests.filter(({ reached }) => reached.has(mutant))
  return reaching.toSorted((a, b) => rankOf(a) - rankOf(b))
}

/** Runs the tests in their order until one fails; undefined when none does. */
async function tryMutant(
  mutant: Mutant,
  reaching: readonly MeasuredTests[],
): Promise<TestResult | undefined> {
  const waiting = [...reaching]
  let triedMs = 0
  while (waiting.length > 0) {
    // Each batch takes about as long as all earlier batches together. So most mutants cost one
    // short process, and the others only a few.
    const batch: MeasuredTests[] = []
    let batchMs = 0
    do {
      batchMs += waiting[0]!.durationMs
      batch.push(waiting.shift()!)
    } while (waiting.length > 0 && batchMs + waiting[0]!.durationMs <= 2 * triedMs)
    const result = await testMutant(mutant, batch)
    triedMs += batchMs
    if (result.outcome === 'passed') continue
    if (batch.length === 1) return result
    // A test file is known to pass without the change only when it runs alone, so confirm the
    // failure alone.
    const suspect = batch.findIndex(({ file }) => result.test.startsWith(file))
    for (const one of [...batch.splice(suspect), ...batch]) {
      const alone = await testMutant(mutant, [one])
      if (alone.outcome !== 'passed') return alone
    }
  }
  return undefined
}

function printMutant({ file, line, before, after }: Mutant, verdict: string): void {
  console.log(`\n${file}:${line} ${verdict}\n  - ${before}\n  + ${after}\n`)
}

/** Prints the summary, and returns whether enough mutants were detected. */
function summarize(outcomes: readonly Outcome[], maxSurvivors: number): boolean {
  const countOf = (outcome: Outcome): number => outcomes.filter((one) => one === outcome).length
  const survivedCount = countOf('passed')
  const caughtCount = outcomes.length - survivedCount
  const share = caughtCount / outcomes.length
  const isEnough = survivedCount <= maxSurvivors
  console.log(
    `\n${caughtCount} of ${outcomes.length} caught (${(share * 100).toFixed(1)} %), ` +
      `${countOf('hung')} of them because the tests did not end`,
  )
  // Survivors fail the run only if there are too many.
  console.log(
    isEnough
      ? `${caughtCount} passed, 0 failed, ${survivedCount} survived`
      : `${caughtCount} passed, ${survivedCount} failed`,
  )
  return isEnough
}

async function eachInParallel<Item, Result>(
  jobs: number,
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = []
  const waiting = [...items.entries()]
  async function worker(): Promise<void> {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [index, item] = next
      results[index] = await work(item)
    }
  }
  await Promise.all(Array.from({ length: jobs }, worker))
  return results
}
