/**
 * Keeps the signals and cancellations that a transaction has committed and that their saga could
 * not take. Each is a firing of a job that no worker runs, and stays until an operator cancels it.
 */
import type { Incident } from '@settee/boot/internal'
import { hash53, oneLine } from '@settee/kit/internal'
import type { Scheduler } from '@settee/scheduler/internal/module'
import type { Requests } from '../client-protocol.ts'

const prefix = 'undelivered:'
/** Leaves room for the rest of a firing's key, which can have 200 characters. */
const maxIdLength = 175

export async function keepUndelivered(
  scheduler: Scheduler,
  saga: string,
  { id, signalId, text, cause }: Requests['keep'],
): Promise<void> {
  const hash = hash53(`${id} ${signalId}`).toString(36)
  const key = `${id.slice(0, maxIdLength).toWellFormed()} (${cause}, ${hash})`
  const call = { job: prefix + saga, id: key, payload: text, trace: '' }
  await scheduler.enqueue({ ...call, at: 0, delayMs: 0, priority: 0 })
  scheduler.log.error('a committed signal or cancellation did not reach its saga', {
    saga,
    id,
    cause,
  })
}

export function* findUndeliveredIncidents({
  state,
}: Scheduler): Generator<Omit<Incident, 'module' | 'since'>> {
  for (const { name, backlog } of state.jobs.values()) {
    if (backlog === undefined || !name.startsWith(prefix)) continue
    const [saga, count] = [name.slice(prefix.length), backlog.firings.size]
    const [oldest] = backlog.firings
    const ids = oneLine(oldest?.key ?? '') + (count > 1 ? ` (+${count - 1})` : '')
    yield {
      id: `saga:undelivered:${saga}`,
      kind: 'undelivered',
      values: { saga, ids, job: name },
      message: `a committed signal or cancellation did not reach saga "${saga}": ${ids}; handle it manually, then run "settee job cancel ${name} --firing ${oldest?.id}"`,
      page: `/jobs/${encodeURIComponent(name)}`,
    }
  }
}
