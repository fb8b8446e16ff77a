/**
 * `COPY … FROM STDIN` through `postgres`. The driver's own stream finishes as soon as the server has
 * the rows, before the mode has recorded them. So the application gets a second stream, which
 * forwards its data and ends with the outcome of the whole statement.
 */
import { Writable } from 'node:stream'
import { ignoreError } from '../pg-driver.ts'
import type { JsQuery } from './driver.ts'
import { sendInternal } from './lease.ts'

/**
 * Sends an internal COPY statement, and settles when the server is ready for the next statement.
 * @param onStream receives the driver's stream when the server expects the data.
 */
export function sendCopy(query: JsQuery, onStream: (stream: Writable) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    let stream: Writable | undefined
    // postgres.js resolves the query with the stream, and settles it again when the COPY has ended.
    query.resolve = (result) => {
      if (result instanceof Writable) onStream((stream = result.on('error', ignoreError)))
      else resolve()
    }
    const rejectQuery = query.reject.bind(query)
    query.reject = (error) => {
      // Otherwise the driver would send this stream's CopyFail message during a later statement.
      stream?.destroy()
      rejectQuery(error)
    }
    sendInternal(query).catch(reject)
  })
}

/**
 * Resolves the application's query with a stream that writes to `target`. From then on, resolving
 * the query finishes that stream, and rejecting the query fails it.
 */
export function resolveWithStream(query: JsQuery, target: Writable): Writable {
  const outcome = Promise.withResolvers<Error | undefined>()
  const stream = new Writable({
    write(chunk: Buffer, _encoding, callback) {
      target.write(chunk, (error) => {
        if (error) void outcome.promise.then((failure) => callback(failure ?? error))
        else callback()
      })
    },
    final(callback) {
      target.end()
      void outcome.promise.then(callback)
    },
    destroy(error, callback) {
      target.destroy(error ?? undefined)
      void outcome.promise.then(() => callback(error))
    },
  })
  const resolve = query.resolve.bind(query)
  const reject = query.reject.bind(query)
  query.resolve = (result) => {
    resolve(result)
    outcome.resolve(undefined)
  }
  query.reject = (error) => {
    reject(error)
    outcome.resolve(error as Error)
    stream.destroy(error as Error)
  }
  resolve(stream)
  return stream
}

/** The error that postgres.js reports for a query on a connection whose stream is still open. */
export function copyInProgressError(): Error {
  const code = 'COPY_IN_PROGRESS'
  return Object.assign(new Error(`${code}: You cannot execute queries during copy`), { code })
}
