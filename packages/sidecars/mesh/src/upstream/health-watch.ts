/** Checks one address again and again, and reports when its health changes. */
import { messageOf, type Clock, type Timer } from '@settee/kit/internal'
import { advanceStreak, type Streak } from '@settee/registry/internal/streak'
import type { Probed } from '@settee/registry/internal/probes'
import type { HealthCheckConfig } from '../config/model.ts'

const firstThresholds = { healthyAfter: 1, unhealthyAfter: 1 }

/**
 * The first result is reported at once; a later change needs several equal results in a row.
 * `problem` is undefined while the address is healthy. Returns a function that stops the checks.
 *
 * @param wasHealthy the result of earlier checks. With it, the first result is like any other.
 */
export function watchHealth(
  address: string,
  config: HealthCheckConfig & Pick<Probed, 'open' | 'identity'>,
  clock: Clock,
  onChange: (problem: string | undefined) => void,
  wasHealthy?: boolean,
): () => void {
  const { check, path: checkPath, port: checkPort, timeoutMs, open, identity } = config
  let health: Streak = { state: 'unknown', streak: 0 }
  if (wasHealthy !== undefined) health = { state: wasHealthy ? 'healthy' : 'unhealthy', streak: 0 }
  let isStopped = false
  let timer: Timer | undefined
  let running: AbortController | undefined

  async function findProblem(): Promise<string | undefined> {
    const controller = (running = new AbortController())
    try {
      // Loaded late, because the probes load the HTTP and gRPC clients.
      const { probe } = await import('@settee/registry/internal/probes')
      if (isStopped) return undefined
      timer = clock.after(timeoutMs, () => controller.abort())
      await probe(
        { address, check, checkPath, checkPort, timeoutMs, open, identity },
        controller.signal,
      )
      return undefined
    } catch (error) {
      const reason = controller.signal.aborted ? `no answer in ${timeoutMs} ms` : messageOf(error)
      return `the ${check} health check has failed: ${reason}`
    } finally {
      timer?.cancel()
      controller.abort()
    }
  }

  async function run(): Promise<void> {
    const problem = await findProblem()
    if (isStopped) return
    timer = clock.after(config.intervalMs, () => void run())
    const { state } = health
    const thresholds = state === 'unknown' ? firstThresholds : config
    health = advanceStreak(health, problem === undefined, thresholds)
    if (health.state !== state) onChange(problem)
  }

  void run()
  return () => {
    isStopped = true
    timer?.cancel()
    running?.abort()
  }
}
