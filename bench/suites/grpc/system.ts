/** The interface of each system that the gRPC benchmark compares, and the call that they all make. */
import type { Done } from '@settee/bench/clients'

export interface System {
  readonly version: string
  /** Starts the echo server; resolves with its port. */
  serve(): Promise<number>
  /** Returns a function that makes one call, which fails unless the response equals the request. */
  connect(port: number): Promise<(done: Done) => void>
}

export const path = '/bench.Echo/Echo'
export const message: Buffer = Buffer.alloc(128, 'echo ')
export const timeoutMs = 10_000
export const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00'

export function checkEcho(response: Buffer | undefined): Error | undefined {
  return response?.equals(message) ? undefined : new Error('the response differs from the request')
}
