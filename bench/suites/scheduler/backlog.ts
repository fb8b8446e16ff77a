/**
 * Measures waiting jobs and open sagas at two sizes, of which one is ten times the other. Equal
 * figures per item mean linear growth. CPU time and memory are the control plane's.
 */
import { inLanes, type BenchOptions, type Figures, type Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { eventually } from '@settee/interop/report'
import { createApp, defineSaga, jobs, orchestrate, sagaEvent, sagas } from 'settee'
import { argvOf, label, makeDataDir, startServer, startWorker, type Server } from './settee.ts'
import { patienceMs } from './system.ts'

interface Backlog {
  readonly name: string
  readonly usualCount: number
  /** Both resolve when the control plane has stored the result for all items. */
  fill(count: number): Promise<void>
  drain(count: number): Promise<void>
}

const payload = { orderId: 20_270_101, account: 'DE02120300000000202051', cents: 1999 }

export async function measureBacklogs(report: Report, options: BenchOptions): Promise<void> {
  for (const start of [startJobs, startSagas]) {
    await using stack = new AsyncDisposableStack()
    const server = await startServer(stack, await makeDataDir(stack), ['--expose-gc'])
    const backlog = await start(stack, server)
    const usualCount = options.quick ? 100 : backlog.usualCount
    // Warms up, and fills the history of ended firings.
    await measureRound(server, backlog, usualCount)
    const sizes = await inTurns([usualCount, 10 * usualCount], options, (count) =>
      measureRound(server, backlog, count),
    )
    for (const phase of ['filling', 'draining'] as const) {
      for (const [count, rounds] of sizes) {
        const name = `${count.toLocaleString('en')} ${backlog.name}, ${phase}`
        const figures = rounds.map((one) => one[phase])
        addRounds(report, { ...label, case: name, figures: {} }, figures)
      }
    }
  }
  for (const count of options.quick ? [1000] : [1_000_000, 10_000_000])
    await measureDeepBacklog(report, count)
}

/** Fills a new control plane once, restarts it, and lets one worker drain it. */
async function measureDeepBacklog(report: Report, count: number): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const dataDir = await makeDataDir(stack)
  const add = (phase: string, figures: Figures): void =>
    report.add({ ...label, case: `${count.toLocaleString('en')} waiting jobs, ${phase}`, figures })
  const readLiveMiB = async (server: Server) => (await server.ask<number>('liveBytes')) / 2 ** 20
  async function measure(server: Server, work: () => Promise<void>): Promise<Figures> {
    const [startMs, startUs] = [performance.now(), await server.cpuUs()]
    await work()
    return {
      opsPerSecond: (1000 * count) / (performance.now() - startMs),
      cpuUsPerOp: ((await server.cpuUs()) - startUs) / count,
      peakMiB: await server.ask<number>('peakMiB'),
      liveMiB: await readLiveMiB(server),
    }
  }
  {
    await using filling = new AsyncDisposableStack()
    const server = await startServer(filling, dataDir, ['--expose-gc'])
    const backlog = await startJobs(filling, server)
    await backlog.fill(1)
    await backlog.drain(1)
    add('before', { liveMiB: await readLiveMiB(server) })
    add('filling', await measure(server, () => backlog.fill(count)))
  }
  const startMs = performance.now()
  const server = await startServer(stack, dataDir, ['--expose-gc'])
  const maxMs = performance.now() - startMs
  await server.ask('forgetIds')
  add('after a restart', { maxMs, liveMiB: await readLiveMiB(server) })
  const drain = async (): Promise<void> => {
    await startWorker(stack, server)
    await untilNone(server, 'openCount', patienceMs + count / 2)
  }
  add('draining', await measure(server, drain))
}

async function measureRound(server: Server, backlog: Backlog, count: number) {
  async function cpuUsPerItemOf(phase: 'fill' | 'drain'): Promise<number> {
    const startUs = await server.cpuUs()
    await backlog[phase](count)
    return ((await server.cpuUs()) - startUs) / count
  }
  const emptyBytes = await server.ask<number>('liveBytes')
  const cpuUsPerOp = await cpuUsPerItemOf('fill')
  const bytesPerItem = ((await server.ask<number>('liveBytes')) - emptyBytes) / count
  return {
    filling: { cpuUsPerOp, bytesPerItem },
    draining: { cpuUsPerOp: await cpuUsPerItemOf('drain') },
  }
}

/** The jobs wait because their worker has stopped. */
async function startJobs(stack: AsyncDisposableStack, server: Server): Promise<Backlog> {
  const caller = await createApp({ name: 'caller' }).start({ argv: argvOf(server, false) })
  stack.defer(() => caller.stop())
  const { enqueue } = jobs(caller.context)
  return {
    name: 'waiting jobs',
    usualCount: 10_000,
    fill: (count) => repeat(count, () => enqueue('call', payload)),
    async drain() {
      await using running = new AsyncDisposableStack()
      await startWorker(running, server)
      await untilNone(server, 'openCount')
    },
  }
}

/** Each saga has run one step, and waits for an event. */
async function startSagas(stack: AsyncDisposableStack, server: Server): Promise<Backlog> {
  const paid = sagaEvent<number>('paid')
  const saga = defineSaga<typeof payload>('order')
    .step('reserve', { run: () => 1, compensate: () => {} })
    .waitFor('payment', paid, { timeoutMs: 3_600_000 })
  const app = createApp({ name: 'orders' }).use(orchestrate(saga))
  const running = await app.start({ argv: argvOf(server, false) })
  stack.defer(() => running.stop())
  const { start, signal } = sagas(running.context)
  let round = 0
  return {
    name: 'open sagas',
    usualCount: 5000,
    async fill(count) {
      round++
      await repeat(count, (i) => start(saga, payload, { id: `${round}-${i}` }))
      await untilNone(server, 'runCount')
    },
    async drain(count) {
      await repeat(count, (i) => signal(saga, `${round}-${i}`, paid, i))
      await untilNone(server, 'openCount')
    },
  }
}

function repeat(count: number, work: (i: number) => Promise<unknown>): Promise<void> {
  return inLanes(256, (i) => i < count, work)
}

function untilNone(
  server: Server,
  name: 'openCount' | 'runCount',
  maxMs = patienceMs,
): Promise<void> {
  return eventually(`${name} is 0`, async () => (await server.ask(name)) === 0, maxMs)
}
