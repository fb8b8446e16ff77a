/** The stored form of a firing and its runs, without its job and history. @format */
import { taskPhases } from '@settee/kit/internal'
import { list, oneOf, struct, text, uint, type FieldReader } from '@settee/kit/internal/fields'
import { payloadText } from '../protocol/payload-field.ts'
import { makeFiring, makeRun } from './firings.ts'
import { causes, endings, firingPhases, stops, type Firing, type Job } from './state.ts'

const stop = oneOf(stops)
// prettier-ignore
const attempt = struct({
  token: uint, worker: text, startedAt: uint, endedAt: uint, ending: oneOf(endings), reason: text, traceId: text,
})
// prettier-ignore
const run = struct({
  offset: uint, phase: oneOf(taskPhases), attempt: uint, token: uint, dueMs: uint, consumer: text, graceMs: uint,
  reason: text, shard: uint, shardCount: uint, home: text, stop, result: payloadText, attempts: list(attempt),
})
// prettier-ignore
export const firingFields = struct({
  id: uint, cause: oneOf(causes), key: text, scheduledAt: uint, priority: uint, payload: payloadText, results: list(payloadText),
  trace: text, phase: oneOf(firingPhases), stop, endedAt: uint, count: uint, runs: list(run),
})

/** Returns a firing outside the state. */
export function readFiring(reader: FieldReader, job: Job): Firing {
  const fields = firingFields.read(reader)
  const firing = makeFiring(fields.id, job, fields.cause, fields.scheduledAt)
  const runs = fields.runs.map((one) =>
    Object.assign(makeRun(one.offset, firing, one.shard, one.shardCount, one.home), one),
  )
  return Object.assign(firing, fields, { runs })
}
