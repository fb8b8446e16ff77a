/**
 * What the writer and the reader of the fixture of a restored key-value store share. It holds:
 *
 *     kv.backup   the backup of a store with three ranges
 *     restored/   the folder of a node that has started from it, and taken a snapshot
 */
import { join } from 'node:path'
import { connectKv, startKvServer, type KvClient } from '@settee/kv'
import type { readContents } from '../kv/store.ts'
import { runSettee } from '../processes.ts'

export interface KvBackupRecord {
  readonly port: number
  readonly original: Awaited<ReturnType<typeof readContents>>
  readonly restored: Awaited<ReturnType<typeof readContents>>
  readonly identity: { readonly storeId: string; readonly history: number }
}

export const urlOf = (port: number): string => `raft://a=127.0.0.1:${port}`

export async function startNode(
  stack: AsyncDisposableStack,
  dir: string,
  port: number,
  splitKeys?: readonly string[],
): Promise<KvClient> {
  const members = { a: `127.0.0.1:${port}` }
  await stack.use(await startKvServer({ name: 'a', dir, members, splitKeys })).ready
  return stack.use(await connectKv(`raft://${members.a}`, { timeoutMs: 60_000 }))
}

export async function restore(folder: string, dir: string, port: number): Promise<void> {
  const flags = ['--kv.name=a', `--kv.url=${urlOf(port)}`, `--data=${dir}`]
  await runSettee(['kv', 'restore', join(folder, 'kv.backup'), ...flags])
}
