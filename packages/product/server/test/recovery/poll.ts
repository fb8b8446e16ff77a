/** Waiting for conditions that are too costly to check every few milliseconds. */
import { messageOf } from '@settee/kit'
import { until } from '@settee/test-support/until'

const defaultTimeoutMs = 90_000

export function poll<Value>(
  what: string,
  check: () => Value,
  timeoutMs = defaultTimeoutMs,
): Promise<NonNullable<Awaited<Value>>> {
  return until(check, { what, timeoutMs, intervalMs: 200 })
}

/** Repeats `attempt` until it no longer throws. When the time is up, reports its last error. */
export async function eventually<Value>(
  what: string,
  attempt: () => Value,
  timeoutMs = defaultTimeoutMs,
): Promise<Awaited<Value>> {
  let cause: unknown
  const check = async () => {
    try {
      return { value: await attempt() }
    } catch (error) {
      cause = error
      return undefined
    }
  }
  const { value } = await poll(what, check, timeoutMs).catch((error: unknown) => {
    throw new Error(`${messageOf(error)}: ${messageOf(cause)}`, { cause })
  })
  return value
}
