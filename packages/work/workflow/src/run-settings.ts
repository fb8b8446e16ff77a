/** The options `ifEnded` and `timeoutMs`, which the client and `flow` share. */
import { hash53, numberOption } from '@settee/kit/internal'
import type { RunHead } from '@settee/scheduler/internal/histories'
import type { WorkflowRunOptions } from './client/client-types.ts'
import type { Signal } from './core/entries.ts'
import { badOption, workflowError } from './errors.ts'
import { isExternalJob } from './external/format.ts'
import { decodeValue, encodeValue } from './values.ts'

export interface RunSettings {
  readonly mayRestart: boolean
  readonly timeoutMs?: number | undefined
}

/** A hundred years. */
const timeoutRange = { min: 1, max: 36_525 * 86_400_000, unit: 'ms' }
const maxRestartBytes = 2 ** 16

/** Returns undefined if neither option is given. */
export function readRunSettings(
  job: string,
  { id, ifEnded, timeoutMs }: WorkflowRunOptions & { readonly id?: string | undefined },
): RunSettings | undefined {
  if (ifEnded === undefined && timeoutMs === undefined) return undefined
  if (isExternalJob(job)) throw badOption('a Dapr workflow takes neither ifEnded nor timeoutMs')
  const mayRestart = ifEnded !== undefined
  if (mayRestart && ifEnded !== 'restart') throw badOption("ifEnded must be 'restart'")
  if (mayRestart && id === undefined) throw badOption('ifEnded needs an id')
  if (timeoutMs === undefined) return { mayRestart }
  const wholeMs = typeof timeoutMs === 'number' ? Math.ceil(timeoutMs) : timeoutMs
  return { mayRestart, timeoutMs: numberOption('timeoutMs', wholeMs, 1, timeoutRange, badOption) }
}

export function buildRunHead({ mayRestart, timeoutMs }: RunSettings, requestId: string): RunHead {
  return { requestHash: mayRestart ? hash53(requestId) : undefined, timeoutMs }
}

/** Adds its start to an encoded signal, because the run that gets it may be about to end. */
export function attachRestart(
  text: string,
  job: string,
  payload: string,
  settings: RunSettings,
  trace: string,
): string {
  const { mayRestart, timeoutMs } = settings
  if (!mayRestart) return text
  if (Buffer.byteLength(payload) > maxRestartBytes) {
    const message = `with ifEnded, each event stores the input, which may then have only ${maxRestartBytes} bytes`
    throw workflowError('SETTEE_WORKFLOW_TOO_LARGE', message, { status: 413 })
  }
  const restart: Signal['restart'] = {
    job,
    payload,
    trace,
    ...(timeoutMs !== undefined && { timeoutMs }),
  }
  return encodeValue({ ...(decodeValue(text) as object), restart }, 'the data of an event')!
}
