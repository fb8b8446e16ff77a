/**
 * Runs one workload inside the project of one side, where `settee` is that side's package.
 * Arguments: the names of the load and the workload.
 */
import { inLanes, quantilesOf, reportReady } from '../harness.ts'
import type { Load, Operations, Setup, Turn } from './load.ts'

const stallLimitMs = 120_000
const [name, workloadName] = process.argv.slice(2)
const stack = new AsyncDisposableStack()
let operations: Operations
let operationCount = 0
let latenciesMs: number[] = []

const load = await import(`../../loads/${name}.ts`).then(
  (module: { load: Load }) => module.load,
  (error: NodeJS.ErrnoException) => {
    const isMissing = /does not provide an export|^Cannot find module/.test(error.message)
    if (!isMissing) throw error
    return error.message
  },
)

async function operate(): Promise<void> {
  const startMs = performance.now()
  await operations.operate(++operationCount)
  latenciesMs.push(performance.now() - startMs)
}

/** Without a limit, a job or message that never arrives would block the comparison for ever. */
function limitWait(what: string): Disposable {
  return setTimeout(() => {
    throw new Error(`${what} has not ended within ${stallLimitMs} ms`)
  }, stallLimitMs)
}

// The first message says what the package lacks, if anything.
reportReady(typeof load === 'string' ? load : null, {
  async start(setup: Omit<Setup, 'stack'>) {
    operations = await (load as Load).workloads[workloadName!]!.start({ ...setup, stack })
    return operations.shop
  },
  /** Returns the duration in ms. */
  async runTurn({ inFlight, count }: Turn) {
    using _limit = limitWait('a turn')
    const startMs = performance.now()
    await inLanes(inFlight, (started) => started < count, operate)
    const elapsedMs = performance.now() - startMs
    await operations.drain?.()
    return elapsedMs
  },
  /** Returns the latencies since its previous call. */
  async settle() {
    using _limit = limitWait('the background work')
    await operations.settle?.()
    const { p50Ms, p99Ms } = quantilesOf(Float64Array.from(latenciesMs))
    latenciesMs = []
    return { p50Ms, p99Ms }
  },
  stop: () => stack.disposeAsync(),
})
