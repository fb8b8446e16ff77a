/** Ports that a fixture stores, so that its reader must listen on the same ones. */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { eventually } from './processes.ts'

/**
 * Consecutive ports below the range of `freePort`, so that other tests do not take them, and above
 * the default ports of servers that a developer may run, such as 11211, 12200 and 14268.
 */
export function choosePorts(count: number): number[] {
  const first = randomInt(14_300, 15_000 - count)
  return Array.from({ length: count }, (_, i) => first + i)
}

export function waitUntilFree(port: number): Promise<void> {
  return eventually(async () => {
    const probe = createServer()
    await once(probe.listen(port, '127.0.0.1'), 'listening')
    await probe[Symbol.asyncDispose]()
  })
}
