/** Holds back what was read from a module's state until the log has that state too. */
import { messageOf, type Clock } from '@settee/kit/internal'
import { bootError } from './errors.ts'
import type { RunningModule } from './module.ts'

const maxWaitMs = 5000

/** What the instance of one of Settee's own modules may have besides. */
export interface DurableReads {
  /**
   * For a module whose state can be ahead of its log. Returns a promise for the time at which the
   * current state is durable, or undefined if it already is. Responses of the API and entries of
   * the timeline wait for it.
   */
  whenDurable?(): Promise<unknown> | undefined
}

/**
 * Calls `read`, and passes on its result or error once the module's state is durable.
 *
 * @throws SETTEE_HTTP_UNAVAILABLE if the flush fails or takes more than 5 s.
 */
export async function readDurably<Result>(
  { module, instance }: RunningModule,
  clock: Clock,
  read: () => Result | Promise<Result>,
): Promise<Result> {
  try {
    return await read()
  } finally {
    const flush = (instance as DurableReads).whenDurable?.()
    if (flush !== undefined) await waitForFlush(module.name, flush, clock)
  }
}

async function waitForFlush(name: string, flush: Promise<unknown>, clock: Clock): Promise<void> {
  const { promise: timeout, reject } = Promise.withResolvers<never>()
  const timer = clock.after(maxWaitMs, () => reject(new Error(`no flush within ${maxWaitMs} ms`)))
  try {
    await Promise.race([flush, timeout])
  } catch (cause) {
    const message = `the state of "${name}" is not durable yet: ${messageOf(cause)}; try again`
    throw bootError('SETTEE_HTTP_UNAVAILABLE', message, { cause })
  } finally {
    timer.cancel()
  }
}
