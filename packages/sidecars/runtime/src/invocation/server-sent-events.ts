/** Carries a response with server-sent events from one runtime to another, piece by piece. */
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { isSetteeError, type Clock } from '@settee/kit/internal'
import type { ClientOf } from '@settee/rpc/internal'
import { runtimeError } from '../errors.ts'
import type { ApplicationMethods, EventItem, Invocation, InvocationResponse } from './contract.ts'

interface ReceiveOptions {
  readonly clock: Clock
  /** Limits only the wait for the status and the headers. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly onResponse: (response: InvocationResponse) => void
}

export async function* sendEvents(
  deliver: () => Promise<InvocationResponse>,
  signal: AbortSignal,
): AsyncGenerator<EventItem> {
  try {
    const { stream, ...response } = await deliver()
    yield { ...response, hasStream: stream !== undefined }
    if (stream !== undefined) yield* stream
  } catch (error) {
    // Most streams of events end because their reader leaves.
    if (!signal.aborted) throw error
  }
}

/** Resolves when the response has ended. A failure after `onResponse` also fails its stream. */
export async function receiveEvents(
  target: ClientOf<ApplicationMethods>,
  invocation: Invocation,
  { clock, timeoutMs, signal, onResponse }: ReceiveOptions,
): Promise<void> {
  const ending = new AbortController()
  const timer = clock.after(timeoutMs, () => ending.abort())
  try {
    const options = { signal: AbortSignal.any([signal, ending.signal]), timeoutMs: Infinity }
    const items = target.invokeForEvents(invocation, options)[Symbol.asyncIterator]()
    const { hasStream, ...response } = (await items.next()).value as Exclude<EventItem, Uint8Array>
    timer.cancel()
    const stream = new PassThrough()
    onResponse(hasStream ? { ...response, stream } : response)
    await pipeline({ [Symbol.asyncIterator]: () => items }, stream, { signal })
  } catch (error) {
    // A runtime before 0.4.0 can only send the whole body.
    if (isSetteeError(error, 'SETTEE_RPC_UNKNOWN_METHOD'))
      return onResponse(await target.invoke(invocation, { timeoutMs }))
    if (!ending.signal.aborted) throw error
    const message = `the application has not responded within ${timeoutMs} ms, and may have handled the request`
    throw runtimeError('SETTEE_RUNTIME_APP_NO_RESPONSE', message)
  } finally {
    timer.cancel()
    ending.abort()
  }
}
