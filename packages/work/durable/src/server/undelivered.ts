/**
 * Keeps the signals and cancellations that a transaction has committed and that their saga or
 * workflow could not take. Each is a firing of a job that no worker runs, and stays until an
 * operator cancels it. A text that exceeds the payload of a job is kept as several firings.
 */
import type { Incident } from '@settee/boot/internal'
import { hash53, oneLine } from '@settee/kit/internal'
import { stagedRef } from '@settee/scheduler/internal/histories'
import { formatJobName, resolveText, type Scheduler } from '@settee/scheduler/internal/module'
import type { Requests } from '../protocol/queries.ts'
import type { Kind } from './kind.ts'

/** Leaves room for the rest of a firing's key, which can have 200 characters. */
const maxIdLength = 165
const maxPayloadBytes = 2 ** 15

export async function keepUndelivered(
  kind: Kind,
  scheduler: Scheduler,
  name: string,
  { id, signalId, text, cause }: Requests['keep'],
): Promise<void> {
  const hash = hash53(`${id} ${signalId}`).toString(36)
  const job = formatJobName(kind.name, name)
  // A repeated request finds the text unstaged, and its parts stored.
  const fullText = resolveText(scheduler.state, job, text)
  if (fullText === undefined) return
  const parts = splitText(fullText)
  const keepPart = (payload: string, index: number): Promise<number> => {
    const part = parts.length > 1 ? `, ${index + 1}/${parts.length}` : ''
    const key = `${id.slice(0, maxIdLength).toWellFormed()} (${cause}, ${hash}${part})`
    const call = { job: kind.undeliveredPrefix + name, id: key, payload, trace: '' }
    return scheduler.enqueue({ ...call, at: 0, delayMs: 0, priority: 0 })
  }
  await Promise.all(parts.map(keepPart))
  if (fullText !== text)
    await scheduler.histories.staging.unstage(job, text.slice(stagedRef('').length))
  scheduler.log.error(`a committed signal or cancellation did not reach its ${kind.name}`, {
    [kind.name]: name,
    id,
    cause,
  })
}

function splitText(text: string): string[] {
  const [encoder, room] = [new TextEncoder(), new Uint8Array(maxPayloadBytes)]
  const parts: string[] = []
  let rest = text
  do {
    const { read } = encoder.encodeInto(rest, room)
    parts.push(rest.slice(0, read))
    rest = rest.slice(read)
  } while (rest !== '')
  return parts
}

export function* findUndeliveredIncidents(
  { name: noun, undeliveredPrefix }: Kind,
  { state }: Scheduler,
): Generator<Omit<Incident, 'module' | 'since'>> {
  for (const { name: job, backlog } of state.jobs.values()) {
    if (backlog === undefined || !job.startsWith(undeliveredPrefix)) continue
    const [name, count] = [job.slice(undeliveredPrefix.length), backlog.firings.size]
    const [oldest] = backlog.firings
    const ids = oneLine(oldest?.key ?? '') + (count > 1 ? ` (+${count - 1})` : '')
    yield {
      id: `${noun}:undelivered:${name}`,
      kind: 'undelivered',
      values: { [noun]: name, ids, job },
      message: `a committed signal or cancellation did not reach ${noun} "${name}": ${ids}; handle it manually, then run "settee job cancel ${job} --firing ${oldest?.id}"`,
      page: `/jobs/${encodeURIComponent(job)}`,
    }
  }
}
