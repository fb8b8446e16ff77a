/**
 * Reports the sharded pools or the proxy of a process to the control plane, over the connection
 * that also delivers dynamic settings.
 */
import type { AppContext } from '@settee/boot/internal'
import { checkContext } from '@settee/boot/internal/check-context'
import { runWithContext } from '@settee/kit/internal'
import type { EngineReport } from '../api.ts'
import type { ShardingMonitor } from '../engine/options.ts'
import { EngineMonitor } from './engine-monitor.ts'

const sharedKey = Symbol('sharding monitor')

/**
 * Makes sharded pools visible in spans, metrics and the console's Shards page. It probes each
 * primary every second, on one connection outside its pool.
 *
 * ```ts
 * const pool = sharded({ rules, pools, tx, monitor: monitorSharding(ctx) })
 * ```
 */
export function monitorSharding(ctx: AppContext): ShardingMonitor {
  checkContext('monitorSharding()', ctx)
  return ctx.share(sharedKey, () => {
    let monitors: EngineMonitor[] = []
    const value: ShardingMonitor = {
      meter: ctx.meter,
      tracer: ctx.tracer,
      watch(engine) {
        // The monitor's timers outlive the request in which a pool may be created, so they must not
        // inherit its context.
        const monitor = runWithContext({}, () => new EngineMonitor(engine, ctx))
        monitors = [...monitors.filter(({ isStopped }) => !isStopped), monitor]
        return monitor
      },
    }
    /** Reports contain totals, so the next report makes up for a lost report. */
    function report(): EngineReport[] | undefined {
      const running = monitors.filter(({ isStopped }) => !isStopped)
      return running.length === 0 ? undefined : running.map((monitor) => monitor.report())
    }
    async function stop(): Promise<void> {
      for (const monitor of monitors) monitor.stop()
    }
    return { value, name: 'sharding', instance: { report, stop } }
  })
}
