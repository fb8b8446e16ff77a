/** Waiting for conditions that are too costly to check every few milliseconds. */
import { until } from '@settee/test-support/until'

const defaultTimeoutMs = 90_000
const intervalMs = 200

export function poll<Value>(
  what: string,
  check: () => Value,
  timeoutMs = defaultTimeoutMs,
): Promise<NonNullable<Awaited<Value>>> {
  return until(check, { what, timeoutMs, intervalMs })
}

/** Repeats `attempt` until it no longer throws. When the time is up, reports its last error. */
export async function eventually<Value>(
  what: string,
  attempt: () => Value,
  timeoutMs = defaultTimeoutMs,
): Promise<Awaited<Value>> {
  const check = async () => ({ value: await attempt() })
  return (await until(check, { what, timeoutMs, intervalMs, retriesErrors: true })).value
}
