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
  /** Durably adds to a counter, which starts at 0, and returns the sum. */
  readonly addToCounter?: (id: string, amount: number) => Promise<unknown>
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

let operationCount = 0
/** The counters without an open request, the least recently used first. */
const idleCounters = Array.from({ length: 100 }, (_, i) => ({ id: `c${i}`, sum: 0 }))

export function step(value: number): Promise<number> {
  return Promise.resolve(value + 1)
}

export function serveApplication(application: Application): void {
  const { version, variants } = application
  reportReady({ version, systems: variants.map(({ system }) => system) } satisfies Ready, {
    measure(index: number, load: Load) {
      // DBOS refuses a workflow that is called as a method.
      const { run } = variants[index]!
      return measureLoad(application, load, async (input) =>
        assert.equal(await run(input), input + 3),
      )
    },
    async measureRequests(_index: number, load: Load) {
      if (idleCounters[0]!.sum === 0) await createCounters(application)
      return measureLoad(application, load, () => sendRequest(application))
    },
    measureOnce: (name: string, count: number, ...args: never[]) =>
      measureOnce(application, count, () => application.operations![name]!(...args)),
    stop: () => stack.disposeAsync(),
  })
}

/** A quick run would otherwise measure only the start of the counters, and the compiler. */
async function createCounters(application: Application): Promise<void> {
  for (let round = 0; round < 100; round++)
    await Promise.all(Array.from({ length: 50 }, () => sendRequest(application)))
}

async function sendRequest({ addToCounter }: Application): Promise<void> {
  const counter = idleCounters.shift()!
  assert.equal(await addToCounter!(counter.id, 1), ++counter.sum)
  idleCounters.push(counter)
}

async function measureLoad(
  application: Application,
  load: Load,
  run: (index: number) => Promise<void>,
) {
  const start = fromAsync(() => run(operationCount++))
  const processes = [{ cpuUs: () => Promise.resolve(familyCpuUsOf(application.serverPid)) }]
  const [countBefore, countPerOp] = [operationCount, await startCounting(application)]
  const { opsPerCpuSecond: _, ...figures } = await measure(
    { ...load, start, processes },
    { quick: false },
  )
  return { ...figures, ...(await countPerOp(operationCount - countBefore)) }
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
