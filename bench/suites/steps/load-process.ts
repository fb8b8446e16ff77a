/** Runs one workload of `steps` with the code of a checkout. Arguments: its root, the workload. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fromAsync, inLanes, measure, reportReady, startProcess } from '@settee/bench'
import type { BenchOptions, Workload } from '@settee/bench'
import { until } from '@settee/test-support/until'
import type * as Settee from 'settee'
import type * as Example from '../shop/example.ts'
import { startStatements, type Load } from './statements.ts'

const [root, workload] = process.argv.slice(2)
const urlOf = (path: string): URL => pathToFileURL(join(root!, path))
const stack = new AsyncDisposableStack()

/** The whole purchase of the benchmark `shop`. Its participants include this process. */
async function startPurchases(): Promise<Load> {
  const example = (await import(urlOf('bench/suites/shop/example.ts').href)) as typeof Example
  const shop = await example.startExample(stack)
  let count = 0
  return {
    warmUpCount: 2000,
    operate: () => shop.buy(++count),
    settled: () => shop.settle(count),
    processes: shop.participants.map((one) => ({ cpuUs: async () => one.cpuUs() })),
    ownCpu: false,
  }
}

/** A transaction that only sends a message, which one group handles. Nothing is traced. */
async function startMessages(): Promise<Load> {
  const settee = (await import(urlOf('packages/product/settee/src/index.ts').href)) as typeof Settee
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-steps-')))
  const server = await startProcess(urlOf('bench/suites/transfers/server-process.ts'), [path])
  stack.defer(() => server.stop())
  const news = settee.topic<{ number: number }>('news')
  let [sentCount, handledCount] = [0, 0]
  const app = settee.createApp({ name: 'bench' }).use(settee.consume(news, () => handledCount++))
  const argv = [`--url=${server.ready as string}`, '--log.level=warn', '--observe.traces=false']
  const { context: ctx } = stack.adopt(await app.start({ argv }), (one) => one.stop())
  const [tx, { send }] = [settee.transactions(ctx), settee.producer(ctx)]
  return {
    warmUpCount: 30_000,
    operate: () => tx.run({ name: 'announce' }, () => send(news, { number: ++sentCount })),
    settled: async () => void (await until(() => handledCount >= sentCount)),
    processes: [server],
    ownCpu: true,
  }
}

const starters: Record<string, () => Promise<Load>> = {
  purchase: startPurchases,
  message: startMessages,
}
const load = await (starters[workload!]?.() ?? startStatements(stack, urlOf, workload!))

reportReady(null, {
  /** Most code runs in the same way at any load, and the rest warms up with one in flight. */
  async warmUp({ quick }: BenchOptions) {
    const warmUpCount = quick ? 32 : load.warmUpCount
    await inLanes(16, (count) => count < warmUpCount, load.operate)
    await inLanes(1, (count) => count < warmUpCount / 10, load.operate)
    await load.settled()
  },
  async measure(turn: Pick<Workload, 'inFlight' | 'durationMs'>, options: BenchOptions) {
    const start = fromAsync(load.operate)
    const figures = await measure({ ...load, ...turn, start, warmUpMs: 0 }, options)
    const { opsPerSecond, cpuUsPerOp, p50Ms, p99Ms } = figures
    return { opsPerSecond, cpuUsPerOp, p50Ms, p99Ms }
  },
  stop: () => stack.disposeAsync(),
})
