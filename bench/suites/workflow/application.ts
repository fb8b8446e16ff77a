/**
 * The part that all applications of the benchmark share. An application is one process that is both
 * client and worker. Its server is its child.
 */
import assert from 'node:assert/strict'
import { fromAsync, measure, reportReady, type Figures, type Workload } from '@settee/bench'
import { familyCpuUsOf } from '@settee/bench/usage'
import { childrenOf, growthOf, readSegments } from '../shop/counters.ts'

export interface Variant {
  readonly system: string
  /** Starts a workflow that passes `input` through three calls of {@link step}, and returns its result. */
  readonly run: (input: number) => Promise<unknown>
}

export interface Application {
  readonly version: string
  readonly serverPid: number
  readonly variants: readonly Variant[]
  readonly countFlushes?: () => Promise<number>
  /** Further operations that the benchmark can measure once, by name. */
  readonly operations?: Readonly<Record<string, (...args: never[]) => Promise<unknown>>>
}

export interface Ready extends Pick<Application, 'version'> {
  readonly systems: readonly string[]
}

export type Load = Required<Pick<Workload, 'inFlight' | 'warmUpMs' | 'durationMs'>>

/** The data folder, which the benchmark deletes. */
export const folder: string = process.argv[2]!
/** Disposed of before the process ends. */
export const stack: AsyncDisposableStack = new AsyncDisposableStack()

let workflowCount = 0

export function step(value: number): Promise<number> {
  return Promise.resolve(value + 1)
}

export function serveApplication(application: Application): void {
  const { version, variants } = application
  reportReady({ version, systems: variants.map(({ system }) => system) } satisfies Ready, {
    measure: (index: number, load: Load) => measureLoad(application, variants[index]!, load),
    measureOnce: (name: string, count: number, ...args: never[]) =>
      measureOnce(application, count, () => application.operations![name]!(...args)),
    stop: () => stack.disposeAsync(),
  })
}

async function measureLoad(application: Application, { run }: Variant, load: Load) {
  const start = fromAsync(async () => {
    const input = workflowCount++
    assert.equal(await run(input), input + 3)
  })
  const processes = [{ cpuUs: () => Promise.resolve(familyCpuUsOf(application.serverPid)) }]
  const [countBefore, countPerOp] = [workflowCount, await startCounting(application)]
  const { opsPerCpuSecond: _, ...figures } = await measure(
    { ...load, start, processes },
    { quick: false },
  )
  return { ...figures, ...(await countPerOp(workflowCount - countBefore)) }
}

/** @param count the number of operations that `work` performs. */
async function measureOnce(
  application: Application,
  count: number,
  work: () => Promise<unknown>,
): Promise<Figures> {
  const countPerOp = await startCounting(application)
  const [serverUs, own, startMs] = [
    familyCpuUsOf(application.serverPid),
    process.cpuUsage(),
    performance.now(),
  ]
  await work()
  const { user, system } = process.cpuUsage(own)
  return {
    opsPerSecond: (count * 1000) / (performance.now() - startMs),
    cpuUsPerOp: (user + system + familyCpuUsOf(application.serverPid) - serverUs) / count,
    ...(await countPerOp(count)),
  }
}

/** The returned function divides the flushes and round trips since this call by `count`. */
async function startCounting({ serverPid, countFlushes }: Application) {
  const readAll = () => readSegments([process.pid, serverPid, ...childrenOf(serverPid)])
  const flushes = await countFlushes?.()
  const segments = readAll()
  return async (count: number): Promise<Figures> => ({
    roundTripsPerOp: growthOf(segments, readAll()) / 2 / count,
    ...(countFlushes && { flushesPerOp: ((await countFlushes()) - flushes!) / count }),
  })
}
