/** Lets the same tests run against both stores: with MQ_TEST_DATABASE, messages are in that database. */
import { randomUUID } from 'node:crypto'
import type { Module, RunningApp } from '@settee/boot'

export const databaseUrl: string | undefined = process.env['MQ_TEST_DATABASE']
const clusterModule = databaseUrl && (await import('@settee/cluster/internal/module')).cluster

/** Returns what the control plane of a new queue needs besides its own modules and flags. */
export function createQueueStore(): { modules: Module[]; flags: string[] } {
  if (!clusterModule) return { modules: [], flags: [] }
  const flags = [
    `--journal=${databaseUrl}?cluster=${randomUUID()}`,
    '--mq.store=database',
    // A manual clock must not end the lease.
    '--cluster.lease=20d',
    '--cluster.accept-risks=unflushed,asynchronous',
  ]
  return { modules: [clusterModule], flags }
}

interface Owner {
  borrow(terms: object): { release(): void }
}

/**
 * Returns a check whether the control plane waits for its database. A manual clock must then stand
 * still, as if the database took no time.
 */
export function watchDatabase({ context }: RunningApp): () => boolean {
  if (databaseUrl === undefined) return () => false
  const { owner } = (context.cluster as unknown as { place: { owner: Owner } }).place
  const borrow = owner.borrow.bind(owner)
  const loans = new Set<object>()
  owner.borrow = (terms) => {
    const loan = borrow(terms)
    const release = loan.release.bind(loan)
    loan.release = () => (loans.delete(loan), release())
    loans.add(loan)
    return loan
  }
  return () => loans.size > 0
}
