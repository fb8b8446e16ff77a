/** Streams a body to a client that may already have left. */
import { pipeline, Readable, type Writable } from 'node:stream'

/** If either side fails or closes early, the other is destroyed. */
export function pipeBody(source: AsyncIterable<unknown>, destination: Writable): void {
  const hasLeft = destination.destroyed || destination.closed
  // With a stream as its source, `pipeline` would throw, and leave that stream open.
  if (hasLeft && source instanceof Readable) source.on('error', () => {}).destroy()
  else pipeline(source, destination, () => {})
}
