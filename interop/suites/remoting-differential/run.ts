/** Runs the seeds in rounds. The seeds of a round run concurrently, and share new servers. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { buildRocketMq, rocketMqVersion } from '../rocketmq/server.ts'
import type { Comparison } from './comparison.ts'
import { RestartBarrier } from './restart-barrier.ts'
import { rules } from './rules.ts'
import { SeedRun } from './seed-run.ts'
import { startServers } from './servers.ts'

const shortSeedCount = 12
const fullSeedCount = 500
/** More would exceed Settee's default limit of topics. */
const seedsPerRound = 125

export function build(): void {
  buildRocketMq()
}

export async function runTestSet(report: Report, { short }: TestSetOptions): Promise<void> {
  const seeds = parseSeeds(
    process.env.REMOTING_SEEDS ?? `1-${short ? shortSeedCount : fullSeedCount}`,
  )
  report.peer('RocketMQ', rocketMqVersion)
  const comparisons: Comparison[] = []
  for (let i = 0; i < seeds.length; i += seedsPerRound)
    comparisons.push(...(await runRound(report, seeds.slice(i, i + seedsPerRound))))
  const sum = (countOf: (one: Comparison) => number) =>
    comparisons.reduce((total, one) => total + countOf(one), 0)
  report.note(
    `${sum((one) => one.stepNumber)} steps, ${sum((one) => one.messageCount)} deliveries compared`,
  )
  for (const { name, entry } of rules) {
    const count = sum(({ ruleCounts }) => ruleCounts.get(name) ?? 0)
    report.row(['Accepted difference', 'Entry', 'Count'], [name, entry, `${count}`])
    if (count === 0 && seeds.length >= fullSeedCount)
      report.fail(`the rule "${name}"`, new Error('no seed needs it; remove it'))
  }
}

async function runRound(report: Report, seeds: readonly number[]): Promise<Comparison[]> {
  await using stack = new AsyncDisposableStack()
  const servers = await startServers(stack)
  const barrier = new RestartBarrier(seeds, () => servers.restart())
  const startMs = performance.now()
  async function runSeed(seed: number): Promise<Comparison> {
    const run = new SeedRun(seed, servers, barrier)
    const problems = await run.run()
    const durationMs = performance.now() - startMs
    if (problems.length === 0) report.pass(`seed ${seed}`, durationMs)
    else {
      const command = `REMOTING_SEEDS=${seed} npm run interop -- remoting-differential`
      const lines = [...problems, `Repeat it with: ${command}`].join('\n')
      report.fail(`seed ${seed}`, new Error(lines), durationMs)
      report.note(`The steps of seed ${seed}:\n${run.formatSteps()}`)
    }
    return run.comparison
  }
  return await Promise.all(seeds.map(runSeed))
}

function parseSeeds(text: string): number[] {
  if (!/^\d+(-\d+)?(,\d+(-\d+)?)*$/.test(text))
    throw new Error(`REMOTING_SEEDS must look like 7 or 1-50,80, but is "${text}".`)
  const seeds = text.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, i) => first + i)
  })
  return [...new Set(seeds)]
}
