/** Pauses all partitions together, so that a backup gets positions of their journals that fit. */
import { randomUUID } from 'node:crypto'
import { isSetteeError, messageOf, sleep } from '@settee/kit/internal'
import { jobError } from '../errors.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { Pause } from './pause.ts'

interface PauseRequest {
  readonly id: string
  readonly limitMs: number
}

/** The pause of each attempt ends by itself after this time, in case the caller dies. */
const pauseLimitsMs = [2000, 5000, 15_000, 60_000]
const responseLimitMs = 60_000
const retryMs = 500

/**
 * Each request ends with a write. The first puts all earlier commands into the journal. The last
 * proves that no other leader, which would know nothing of the pause, has written meanwhile.
 */
export function servePauses({ services, writer }: Scheduler, pause: Pause): void {
  services.set('backup.pause', async ({ id, limitMs }: PauseRequest) => {
    pause.begin(id, limitMs)
    await writer.durable()
  })
  services.set('backup.resume', async (id: string) => {
    const hasLasted = pause.end(id)
    await writer.durable()
    if (!hasLasted) throw jobError('SETTEE_JOB_BUSY', 'its pause has ended too early')
  })
}

/**
 * Calls `fix` with the number of partitions while all are paused and flushed. If a pause has not
 * lasted, it disposes of the result and starts over.
 *
 * @param scheduler that of partition 0.
 * @throws the error of `fix`, or SETTEE_JOB_BUSY, which names a partition.
 */
export async function whilePaused<Result extends AsyncDisposable>(
  scheduler: Scheduler,
  fix: (count: number) => Promise<Result>,
): Promise<Result> {
  for (const limitMs of pauseLimitsMs.slice(0, -1)) {
    try {
      return await attempt(scheduler, limitMs, fix)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOB_BUSY')) throw error
      await sleep(retryMs, scheduler.clock)
    }
  }
  return attempt(scheduler, pauseLimitsMs.at(-1)!, fix)
}

async function attempt<Result extends AsyncDisposable>(
  scheduler: Scheduler,
  limitMs: number,
  fix: (count: number) => Promise<Result>,
): Promise<Result> {
  const readIds = () => scheduler.state.partition!.layout.journalIds
  const journalIds = readIds()
  // A journal whose id partition 0 has not stored yet has no work.
  const partitions = [...journalIds.keys()].filter((one) => one === 0 || journalIds[one] !== '')
  const callAll = (service: string, request: unknown) =>
    Promise.all(partitions.map((partition) => call(scheduler, partition, service, request)))
  const id = randomUUID()
  // A partition that does not respond is found before the others are paused.
  await callAll('backup.pause', { id, limitMs: 0 })
  let result: Result | undefined
  try {
    await callAll('backup.pause', { id, limitMs })
    if (String(readIds()) !== String(journalIds))
      throw jobError('SETTEE_JOB_BUSY', 'the number of partitions is changing')
    result = await fix(journalIds.length)
    await callAll('backup.resume', id)
    return result
  } catch (error) {
    callAll('backup.resume', id).catch(() => {})
    await result?.[Symbol.asyncDispose]()
    throw error
  }
}

async function call(
  { peers, clock }: Scheduler,
  partition: number,
  service: string,
  request: unknown,
): Promise<void> {
  const { promise, reject } = Promise.withResolvers<never>()
  const timer = clock.after(responseLimitMs, () => reject(new Error('it does not respond')))
  try {
    if (peers === undefined) throw new Error('the partitions have not started yet')
    await Promise.race([peers.call(partition, service, request), promise])
  } catch (cause) {
    const message = `partition ${partition} cannot be backed up: ${messageOf(cause)}`
    throw jobError('SETTEE_JOB_BUSY', message, { cause })
  } finally {
    timer.cancel()
  }
}
