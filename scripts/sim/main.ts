/**
 * `npm run sim -- NAME [--seeds N] [--seed S] [--mutant NAME] [--workers N]`: simulates a whole
 * system from seeds. Without `--seeds` it runs the one seed S; with it, N seeds starting at S or 1.
 * `--seeds short` and `--seeds long` are the counts of `.ci/run` and of its job `seeds`. Without
 * `--seed`, a long run starts at a random seed, which it prints first. The last line is
 * `N passed, N failed`. Without NAME it lists the simulations.
 */
import '../answer-help.ts'
import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { messageOf } from '@settee/kit'
import type { Simulation } from '@settee/sim/simulation'
import { loadProgram } from '../programs.ts'

const defaultSeedCounts = { short: 100, long: 2000 } as const
/** The generators use 32 bits of a seed, so this limit keeps all seeds of a run distinct. */
const maxRandomSeed = 2 ** 31

try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  console.error(messageOf(error))
  process.exitCode = 1
}

/** Whether all seeds passed. */
async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    options: {
      seeds: { type: 'string' },
      seed: { type: 'string' },
      mutant: { type: 'string' },
      workers: { type: 'string' },
    },
    allowPositionals: true,
  })
  const simulation = await loadProgram<Simulation>('sim', positionals[0])
  const isRandom = values.seeds === 'long' && values.seed === undefined
  const firstSeed = isRandom ? randomInt(1, maxRandomSeed) : (readCount('seed', values.seed) ?? 1)
  const seedCount =
    values.seeds === 'short' || values.seeds === 'long'
      ? (simulation.seedCounts ?? defaultSeedCounts)[values.seeds]
      : (readCount('seeds', values.seeds) ?? (values.seed === undefined ? 100 : 1))
  const workerCount = readCount('workers', values.workers) ?? availableParallelism()
  if (isRandom) {
    const mutant = values.mutant === undefined ? '' : ` --mutant ${values.mutant}`
    const command = `npm run sim -- ${positionals[0]} --seed ${firstSeed} --seeds ${seedCount}${mutant}`
    console.log(`starting at the random seed ${firstSeed}; repeat this run with: ${command}`)
  }
  return simulation.run({
    firstSeed,
    seedCount,
    mutant: values.mutant,
    workerCount: Math.min(workerCount, seedCount),
  })
}

function readCount(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const value = Number(text)
  if (Number.isSafeInteger(value) && value >= 1) return value
  throw new Error(`--${option} must be a whole number from 1 on, not ${text}`)
}
