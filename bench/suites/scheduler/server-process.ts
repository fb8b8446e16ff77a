/** The full control plane for the scheduler benchmark, loaded in the same way as by the CLI. */
import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { inLanes, reportReady } from '@settee/bench'
import type { Definition } from '../../../packages/work/scheduler/src/core/options.ts'

const { createControlPlane } = await import('@settee/server')
const { schedulerOf } = await import('../../../packages/work/scheduler/src/module.ts')
const ports = ['http', 'tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
const { listeners, context: ctx } = await createControlPlane().start({
  argv: [...ports, '--log.level=error', ...process.argv.slice(2)],
})
const { catalog, state } = schedulerOf(ctx)
const zones = Intl.supportedValuesOf('timeZone').filter((_, i) => i % 10 === 0)
const days = ['* * *', '? * MON-FRI', '1,15 * ?', 'L * ?', '? * SUN', '1 */3 ?', '10-20 * ?']
let snapshotEnded: Promise<unknown> | undefined

/**
 * Of 100,000 jobs, 48,000 fire every minute and 36,000 every third minute, which is 1,000 per
 * second. The others fire at most daily.
 */
function cronOf(i: number, count: number): Definition {
  const row = Math.floor(i / 60)
  let rest = `${row % 60} ${(i + row) % 24} ${days[i % days.length]}`
  if (i < 0.84 * count) rest = `${i < 0.48 * count ? '*' : `${row % 3}/3`} * * * ?`
  return { cron: `${i % 60} ${rest}`, timeZone: zones[Math.floor(row / 3) % zones.length]! }
}

function addAll(count: number, whenOf: typeof cronOf): Promise<void> {
  return inLanes(
    64,
    (i) => i < count,
    (i) =>
      catalog.edit(`statement.${i}`, {
        app: 'bench',
        handler: 'mass',
        payload: `{"tenant":${i}}`,
        ...whenOf(i, count),
      }),
  )
}

reportReady(
  { pid: process.pid, url: listeners.find(({ name }) => name === 'http')!.address },
  {
    /** Starts the trace thread, as the first metrics of any application would. */
    startTraces: () =>
      Promise.all(ctx.modules.map(async ({ instance }) => instance.timeline?.('order-42'))),
    jobCount: () => state.jobs.size,
    openCount: () => state.openCount,
    runCount: () => state.leases.size,
    /** Needs the flag --expose-gc. */
    liveBytes() {
      // The second collection waits until the first has freed its buffers.
      gc!()
      gc!()
      const { heapUsed, arrayBuffers } = process.memoryUsage()
      return heapUsed + arrayBuffers
    },
    /** Drops the ids that are remembered only for ten minutes, as if those had passed. */
    forgetIds: () => state.recentCalls.advance(state.steadyMs + 12 * 60_000),
    peakMiB: () => process.resourceUsage().maxRSS / 1024,
    addCron: (count: number) => addAll(count, cronOf),
    async addBurst(count: number, at: string) {
      await catalog.edit('beside', { fixedRateMs: 100, overlap: 'beside', catchUp: 'all' })
      await addAll(count, () => ({ at }))
    },
    /** Writes ten minutes' worth of firings in half a minute, until a snapshot begins. */
    async beginSnapshot() {
      const names = Array.from({ length: 200 }, (_, i) => `filler.${i}`)
      const filler = { app: 'bench', handler: 'call', fixedRateMs: 10 }
      await Promise.all(names.map((name) => catalog.edit(name, filler)))
      while (snapshotEnded === undefined) {
        const [thread] = (await once(process, 'worker')) as [Worker]
        if (thread.threadName === 'settee-snapshot') snapshotEnded = once(thread, 'exit')
      }
      await Promise.all(names.map((name) => catalog.pause(name)))
    },
    endSnapshot: () => snapshotEnded,
  },
)
