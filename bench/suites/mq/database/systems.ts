/**
 * Starts a system's processes. Each has its own PostgreSQL server with the same settings, so that
 * none is charged for another's background work.
 */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { startProcess, type Finding, type NodeProcess } from '@settee/bench'
import { installPeers } from '@settee/bench/install-peers'
import { cpuUsOf, familyCpuUsOf } from '@settee/bench/usage'
import { startPostgres } from '@settee/databases/postgres'
import { Client } from 'pg'

export interface System {
  readonly label: Pick<Finding, 'system' | 'version' | 'ours'>
  readonly application: NodeProcess
  /** Only `settee-server` has one. */
  readonly node: NodeProcess | undefined
  readonly database: Client
  /** Of all processes, with those of the database. */
  cpuUs(): number
  databaseCpuUs(): number
}

interface SystemOptions {
  /** The default is the smallest, with which retention begins to delete during the warm-up. */
  readonly retentionSize?: string
  readonly postgresArgs?: readonly string[]
}

/** The test servers have small WAL files, and would therefore get a small buffer. */
const usualArgs = ['--fsync=on', '--shared_buffers=512MB', '--wal_buffers=16MB']
const peers = new URL('../../../peers/queue/', import.meta.url)

export async function startSystem(
  stack: AsyncDisposableStack,
  system: string,
  { retentionSize = '256MiB', postgresArgs = [] }: SystemOptions = {},
): Promise<System> {
  const postgres = await startPostgres({ args: [...usualArgs, ...postgresArgs] })
  stack.defer(() => postgres.stop())
  const database = stack.adopt(new Client(postgres.url), (one) => one.end())
  await database.connect()
  const children: NodeProcess[] = []
  async function start(file: string | URL, args: string[]): Promise<NodeProcess> {
    const child = await startProcess(new URL(file, import.meta.url), args, ['--expose-gc'])
    children.unshift(stack.adopt(child, (one) => one.stop()))
    return child
  }
  if (system === 'pg-boss') await start('pg-boss-process.ts', [postgres.url])
  else if (system === 'graphile-worker') {
    installPeers(fileURLToPath(peers))
    await start(new URL('graphile-worker-process.ts', peers), [postgres.url])
  } else {
    const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-mq-')))
    const settings = [`data=${path}`, 'mq.store=database', `mq.retention-size=${retentionSize}`]
    if (system === 'settee') {
      const flags = [...settings, 'http.port=0'].map((one) => `--embedded.${one}`)
      await start('settee-process.ts', [`--embedded=${postgres.url}`, ...flags])
    } else {
      const flags = [...settings, `journal=${postgres.url}`].map((one) => `--${one}`)
      const node = await start('node-process.ts', flags)
      await start('settee-process.ts', [`--url=${node.ready as string}`])
    }
  }
  const databaseCpuUs = () => familyCpuUsOf(postgres.pid)
  return {
    label: { system, version: children[0]!.ready as string, ours: system.startsWith('settee') },
    application: children[0]!,
    node: children[1],
    database,
    cpuUs: () => children.reduce((sumUs, { pid }) => sumUs + cpuUsOf(pid), databaseCpuUs()),
    databaseCpuUs,
  }
}

/** Waits until the system is idle, and lets PostgreSQL do the work that it would do later. */
export async function finishDeferredWork(system: System): Promise<void> {
  for (let beforeUs = -Infinity; system.cpuUs() - beforeUs > 20_000; await setTimeout(300))
    beforeUs = system.cpuUs()
  await system.database.query('VACUUM')
  await system.database.query('CHECKPOINT')
}
