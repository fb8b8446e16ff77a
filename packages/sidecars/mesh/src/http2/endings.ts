/** The ways to end a stream that `node:http2` does not offer directly. */
import { constants, type Http2Stream, type IncomingHttpHeaders } from 'node:http2'
import { addAbortSignal } from 'node:stream'

const abortedSignal = AbortSignal.abort()
const noBytes = Buffer.alloc(0)
/** Node needs three turns of the event loop to send the end of a response, unless it is blocked. */
const maxEndTurns = 10

/** Resets a stream with CANCEL. `close` would first end it, so the peer would take it as complete. */
export function cancelStream(stream: Http2Stream): void {
  if (stream.closed) stream.destroy()
  else if (!stream.destroyed) addAbortSignal(abortedSignal, stream)
}

/** Like {@link cancelStream}, with any code but NO_ERROR. */
export function resetStream(stream: Http2Stream, code: number): void {
  if (code === constants.NGHTTP2_CANCEL || stream.closed) return cancelStream(stream)
  // `close` calls it, which could send END_STREAM before the reset.
  stream.end = () => stream
  stream.close(code)
  stream.destroy()
}

/**
 * Resets a stream when the end of its response has been sent, which a reset would overtake. No event
 * shows that moment. If the connection is blocked, the caller must try again later.
 */
export function resetAfterResponse(stream: Http2Stream, code: number): void {
  let turnCount = 0
  const check = (): void => {
    if (stream.closed) return
    if (stream.state.localClose === 1) stream.close(code)
    else if (++turnCount < maxEndTurns) setImmediate(check)
  }
  if (stream.writableFinished) check()
  else stream.once('finish', check)
}

export function sendTrailers(stream: Http2Stream, trailers: IncomingHttpHeaders): void {
  try {
    stream.sendTrailers(trailers)
  } catch (error) {
    stream.destroy(error as Error)
  }
}

/**
 * Ends a stream with trailers although it was opened without `waitForTrailers`. That option costs
 * another write for each request, and gRPC's requests almost never have trailers.
 */
export function appendTrailers(stream: Http2Stream, trailers: IncomingHttpHeaders): void {
  stream.write(noBytes, () => {
    const key = Object.getOwnPropertySymbols(stream).find((one) => one.description === 'state')
    if (key !== undefined) Object.assign(Reflect.get(stream, key), { trailersReady: true })
    if (!stream.closed) sendTrailers(stream, trailers)
  })
}
