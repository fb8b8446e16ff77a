/** Lets the same tests run against both stores: with MQ_TEST_DATABASE, messages are in that database. */
import { randomUUID } from 'node:crypto'
import type { Module } from '@settee/boot'

const databaseUrl = process.env['MQ_TEST_DATABASE']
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
