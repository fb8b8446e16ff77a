/** What the commands of the scheduler have beyond their API: local times, and `log --follow`. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Log } from '@settee/scheduler/api'
import { cliError } from '../errors.ts'
import { readInstant } from '../render-answer.ts'
import { noLog, renderLine } from '../render-jobs.ts'
import { fail, write } from '../terminal.ts'

export { renderers } from '../render-jobs.ts'

type Fields = Readonly<Record<string, unknown>>

/** As often as workers send their lines. */
const pauseMs = 250

/** Not `at`, which beside --time-zone could mean either zone. */
export async function completeRequests(requests: readonly Fields[]): Promise<readonly Fields[]> {
  // Else `retry payout 26` would retry all of payout, and then look for a job 26.
  if (requests.slice(1).some(({ job }) => /^#?\d+$/.test(String(job)))) {
    throw cliError('SETTEE_CLI_USAGE', 'name one firing with --firing')
  }
  return requests.map((one) => ('from' in one ? { ...one, from: readInstant(one['from']) } : one))
}

/** Follows a run through its attempts, until it has ended or nobody reads. Remarks go to stderr. */
export async function tail(
  ask: (fields: Fields) => Promise<unknown>,
  first: Fields,
  isJson: boolean,
): Promise<void> {
  for (let request = first; ;) {
    const { firing, attempt, nextAttempt, next, lines, goneCount, isLive, isKept } = (await ask(
      request,
    )) as Log
    if (goneCount > 0) fail(`${goneCount} lines are no longer kept`)
    const texts = lines.map((one) => `${isJson ? JSON.stringify(one) : renderLine(one)}\n`)
    if (!(await write(texts.join('')))) return
    request = {
      ...first,
      firing,
      attempt: nextAttempt ?? attempt,
      from: nextAttempt === null ? next : 0,
    }
    if (nextAttempt !== null) fail(`the attempt ${nextAttempt} has begun`)
    else if (isLive) await pause(pauseMs)
    else return isKept ? undefined : fail(noLog)
  }
}
