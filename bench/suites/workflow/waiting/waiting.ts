/**
 * The case `waiting`: fills a control plane with waiting workflows of 2 KiB each, through the
 * public API, and measures what they cost. Further words choose `sqlite` or `postgres`, and the counts.
 */
import { inLanes, quantilesOf } from '@settee/bench'
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { cpuUsOf, peakMiBOf, residentMiBOf } from '@settee/bench/usage'
import { sleep } from '@settee/kit'
import { connectClient } from '../../../../packages/transactions/tx/test/support/server/clients.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { startApplication, type Application } from './application.ts'
import { startCluster, type Cluster } from './cluster.ts'

const databases = ['sqlite', 'postgres']
/** How long the last workflows of a fill may take to leave memory, or a wave of timers to stall. */
const maxStallMs = 180_000

export async function measureWaiting(report: Report, options: BenchOptions): Promise<void> {
  const words = options.cases!.filter((word) => word !== 'waiting')
  const chosen = databases.filter((one) => words.includes(one))
  const counts = words.filter((word) => !databases.includes(word)).map(Number)
  if (!counts.every((count) => Number.isInteger(count) && count >= 1000))
    throw new Error('After "waiting", name sqlite or postgres, and counts of at least 1000.')
  if (counts.length === 0) counts.push(...(options.quick ? [1000, 2000] : [200_000, 2_000_000]))
  for (const database of chosen.length > 0 ? chosen : databases) {
    await using stack = new AsyncDisposableStack()
    const flags = options.quick ? ['--job.evict-after=1s'] : []
    const cluster = await startCluster(stack, database, flags)
    const application = await startApplication(stack, cluster.urls)
    const add = (name: string, figures: Figures): void => {
      const names = { system: 'settee', version: manifest.version, ours: true }
      report.add({ case: `${database}, ${name}`, ...names, figures })
    }
    const run = new WaitingRun(cluster, application, options.quick, add)
    await run.measureAll(counts.toSorted((one, other) => one - other))
  }
}

class WaitingRun {
  readonly #cluster: Cluster
  readonly #application: Application
  readonly #isQuick: boolean
  readonly #add: (name: string, figures: Figures) => void

  constructor(
    cluster: Cluster,
    application: Application,
    isQuick: boolean,
    add: (name: string, figures: Figures) => void,
  ) {
    this.#cluster = cluster
    this.#application = application
    this.#isQuick = isQuick
    this.#add = add
  }

  async measureAll(counts: readonly number[]): Promise<void> {
    const costs: Record<'start' | 'wake', Figures>[] = []
    for (const count of counts) {
      const add = (name: string, figures: Figures) => this.#add(`${count}: ${name}`, figures)
      const start = await this.#fill(count, Math.min(counts[0]! / 2, 100_000))
      add('start', start)
      await this.#waitUntilEvicted()
      const wake = await this.#measureCost(Math.min(counts[0]! / 10, 20_000), (wakeCount) =>
        inLanes(
          64,
          (index) => index < wakeCount,
          () => this.#application.wake(),
        ),
      )
      add('wake', wake)
      costs.push({ start, wake })
      add('signal to next step', await this.#measureLatency(Math.min(counts[0]! / 10, 2000)))
      if (count === counts.at(-1))
        await this.#measureTimers(Math.min(count / 2, 100_000), start.opsPerSecond!, add)
      const { pid } = this.#cluster.leader
      add('memory, with snapshots', { peakMiB: peakMiBOf(pid), residentMiB: residentMiBOf(pid) })
      await this.#measureRestart(add)
      add('idle', await this.#measureIdle())
      if (this.#cluster.nodes.length > 1) await this.#measureFailover(add)
    }
    for (const name of counts.length > 1 ? (['start', 'wake'] as const) : []) {
      const costRatio = costs.at(-1)![name].cpuUsPerOp! / costs[0]![name].cpuUsPerOp!
      this.#add(`${name}, ${counts.at(-1)} against ${counts[0]}`, { costRatio })
    }
  }

  /** Measures the last starts. Each of them makes an older workflow leave memory. */
  async #fill(count: number, measuredCount: number): Promise<Figures> {
    const application = this.#application
    while (application.waitingCount < count - measuredCount) {
      await application.start(Math.min(count - measuredCount - application.waitingCount, 200_000))
      console.log(`  ${application.waitingCount} are waiting`)
    }
    return this.#measureCost(count - application.waitingCount, (rest) => application.start(rest))
  }

  async #measureCost(count: number, run: (count: number) => Promise<void>): Promise<Figures> {
    const [startMs, startUs] = [performance.now(), this.#cluster.cpuUs()]
    await run(count)
    return {
      opsPerSecond: (1000 * count) / (performance.now() - startMs),
      cpuUsPerOp: (this.#cluster.cpuUs() - startUs) / count,
    }
  }

  async #waitUntilEvicted(): Promise<void> {
    const read = (name: string) => this.#cluster.readMetric(`settee_job_${name}_firings`)
    const untilMs = performance.now() + maxStallMs
    while ((await read('evicted')) !== (await read('open'))) {
      if (performance.now() > untilMs) throw new Error('some workflows stay in memory')
      await sleep(250)
    }
  }

  async #measureLatency(count: number): Promise<Figures> {
    const timesMs = new Float64Array(count)
    for (const index of timesMs.keys()) timesMs[index] = await time(() => this.#application.wake())
    return quantilesOf(timesMs)
  }

  /** Throws if a timer is lost. */
  async #measureTimers(count: number, startRate: number, add: Add): Promise<void> {
    const { timedIds } = this.#application
    const wakeAt =
      Date.now() + Math.ceil((1500 * count) / startRate) + (this.#isQuick ? 10 : 150) * 1000
    await this.#application.start(count, wakeAt)
    await this.#waitUntilEvicted()
    if (Date.now() > wakeAt - 1000) throw new Error('the timers were due before they left memory')
    await sleep(wakeAt - 1000 - Date.now())
    const client = await connectClient(this.#cluster.leader.address)
    const timesMs: number[] = []
    for (let [lastCount, lastAt] = [0, wakeAt]; timedIds.size < count; await sleep(2)) {
      timesMs.push(await time(async () => client.commit(await client.begin())))
      if (timedIds.size > lastCount) [lastCount, lastAt] = [timedIds.size, Date.now()]
      if (Date.now() > lastAt + maxStallMs) throw new Error(`${count - lastCount} timers are lost`)
    }
    client.close()
    add(`${count} timers at once, none lost`, { maxMs: Date.now() - wakeAt })
    add('transactions during the timers', quantilesOf(Float64Array.from(timesMs)))
  }

  async #measureRestart(add: Add): Promise<void> {
    const { leader } = this.#cluster
    await leader.suffer('kill')
    const servingMs = await time(() => leader.run())
    const stepMs = await time(() => this.#application.wake())
    add('restart after a kill', { maxMs: servingMs, peakMiB: peakMiBOf(leader.pid) })
    add('restart, to the next step', { maxMs: servingMs + stepMs })
  }

  /** This follows a restart, so it includes the search for unused rows. */
  async #measureIdle(): Promise<Figures> {
    const { pid } = this.#cluster.leader
    const durationMs = this.#isQuick ? 1000 : 30_000
    await sleep(durationMs / 2)
    const startUs = cpuUsOf(pid)
    await sleep(durationMs)
    return {
      corePercent: (cpuUsOf(pid) - startUs) / durationMs / 10,
      residentMiB: residentMiBOf(pid),
    }
  }

  async #measureFailover(add: Add): Promise<void> {
    const cluster = this.#cluster
    const follower = cluster.nodes.find((one) => one !== cluster.leader)!
    await follower.run()
    await sleep(2000)
    await cluster.leader.suffer('kill')
    cluster.leader = follower
    add('failover, to the next step', { maxMs: await time(() => this.#application.wake()) })
  }
}

type Add = (name: string, figures: Figures) => void

async function time(run: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await run()
  return performance.now() - startMs
}
