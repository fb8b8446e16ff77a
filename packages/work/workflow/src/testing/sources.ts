/** Lists the functions whose result differs in a replay, and what a workflow uses instead. */
import nodeCrypto from 'node:crypto'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'

export interface Source {
  /** Returns the object that has the functions now, because fake timers replace such objects. */
  readonly owner: () => object | undefined
  /** Precedes a key in the name of a call. */
  readonly prefix: string
  readonly keys: readonly string[]
  readonly replacement: string
}

function source(owner: Source['owner'], prefix: string, keys: string, replacement: string): Source {
  return { owner, prefix, keys: keys.split(' '), replacement }
}

const [now, sleep, uuid] = ['flow.now()', 'flow.sleep()', 'flow.uuid()']
const timerKeys = 'setTimeout setInterval setImmediate'
const temporalKeys = 'instant plainDateISO plainDateTimeISO plainTimeISO zonedDateTimeISO'
const byteKeys = 'randomBytes randomFill randomFillSync generateKeySync generateKeyPairSync'
const temporalNow = (): object | undefined =>
  (globalThis as { Temporal?: { Now: object } }).Temporal?.Now

export const sources: readonly Source[] = [
  source(() => Date, 'Date.', 'now', now),
  source(() => globalThis, '', 'Date', now),
  // This keeps `date.constructor === Date` true.
  source(() => Date.prototype, 'Date.prototype.', 'constructor', now),
  source(() => performance, 'performance.', 'now', now),
  source(() => process.hrtime, 'process.hrtime.', 'bigint', now),
  source(() => process, 'process.', 'hrtime uptime', now),
  source(temporalNow, 'Temporal.Now.', temporalKeys, now),
  source(() => Math, 'Math.', 'random', 'flow.random()'),
  source(() => globalThis.crypto, 'crypto.', 'randomUUID', uuid),
  source(() => globalThis.crypto, 'crypto.', 'getRandomValues', 'flow.step()'),
  source(() => nodeCrypto, 'crypto.', 'randomUUID randomUUIDv7', uuid),
  source(() => nodeCrypto, 'crypto.', `randomInt ${byteKeys}`, 'flow.step()'),
  source(() => globalThis, '', timerKeys, sleep),
  source(() => timers, '', timerKeys, sleep),
  source(() => timerPromises, '', timerKeys, sleep),
  source(() => timerPromises.scheduler, 'scheduler.', 'wait yield', sleep),
  source(() => AbortSignal, 'AbortSignal.', 'timeout', sleep),
]
