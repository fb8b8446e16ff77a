/** Runs `--against`: builds two versions of Settee, and measures both after several fresh starts. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { round, type BenchOptions, type Figures } from '../harness.ts'
import { nameFailure } from '../rounds.ts'
import { build, findSource, workingTree } from './builds.ts'
import { choosePlans, type Plan } from './plans.ts'
import { writeProject, type Project } from './project.ts'
import { roles, summarize, type Comparison, type Result, type Role } from './results.ts'
import { startSide, type Side } from './side.ts'
import { measureSides } from './turns.ts'

export interface CompareOptions extends BenchOptions {
  /** The baseline: a release or a commit. */
  readonly against: string
  /** A release or a commit. Default: the working tree. */
  readonly candidate?: string | undefined
  /** How often all processes start anew. Default 8, and 2 in a quick run. */
  readonly starts?: string | undefined
}

type Projects = Readonly<Record<Role, Project>>

export async function compare(name: string, options: CompareOptions): Promise<Comparison> {
  const { quick, against, starts = quick ? '2' : '8' } = options
  const startCount = Number(starts)
  if (!(startCount >= 2 && startCount % 2 === 0))
    throw new Error(`--starts must be an even number of at least 2, not "${starts}"`)
  const plans = await choosePlans(name, options.cases ?? [])
  const source = options.candidate === undefined ? workingTree : findSource(options.candidate)
  const baseline = await build(findSource(against))
  const candidate = await build(source)
  const scratch = mkdtempSync(join(tmpdir(), 'settee-bench-against-'))
  // Without a handler a signal skips the listeners of `exit`, which also end the servers.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130))
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }))
  // The paths have the same length, so that the two sides differ in nothing but their code.
  const projects = {
    candidate: writeProject(join(scratch, 'a'), candidate, baseline),
    baseline: writeProject(join(scratch, 'b'), baseline, baseline),
  }
  const results: Result[] = []
  for (const plan of plans) {
    const all: Record<Role, Figures>[][] = []
    for (let start = 0; start < startCount; start++)
      all.push(await measureStart(projects, plan, start, quick))
    for (const [i, caseName] of caseNamesOf(plan).entries())
      results.push(
        ...summarize(
          caseName,
          all.map((cases) => cases[i]!),
        ),
      )
  }
  return { name, quick, builds: { candidate, baseline }, results }
}

/** Starts both sides anew, and returns their figures for each case. */
async function measureStart(
  projects: Projects,
  plan: Plan,
  start: number,
  quick: boolean,
): Promise<Record<Role, Figures>[]> {
  await using stack = new AsyncDisposableStack()
  const order = start % 2 === 0 ? roles.toReversed() : roles
  const starts = order.map(async (role): Promise<Side> => {
    const side = await startSide(stack.use(new AsyncDisposableStack()), projects[role], plan)
    const names = side.processes.map(({ name }) => name).join(', ')
    if (start === 0) console.log(`verified ${role}, server ${side.serverVersion}: ${names}`)
    return { ...side, runTurn: (turn) => nameFailure(`the ${role}`, () => side.runTurn(turn)) }
  })
  // If one side fails, wait for the other, so that the stack knows all its processes.
  await Promise.allSettled(starts)
  const sides = await Promise.all(starts)
  const all = await measureSides(sides, plan, quick)
  return caseNamesOf(plan).map((caseName, i) => {
    const [candidate, baseline] = roles.map((role) => all[i]![order.indexOf(role)]!)
    const progress = (['opsPerSecond', 'cpuUsPerOp', 'serverCpuUsPerOp'] as const).map(
      (metric) => `${metric} ${round(candidate![metric]!)} / ${round(baseline![metric]!)}`,
    )
    console.log(`start ${start + 1}, ${caseName}: ${progress.join(', ')}`)
    return { candidate: candidate!, baseline: baseline! }
  })
}

function caseNamesOf({ workload, cases }: Plan): string[] {
  return cases.map(({ inFlight }) => `${workload.title}, ${inFlight} in flight`)
}
