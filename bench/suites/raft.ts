/**
 * `npm run bench -- raft [writes] [commit-lag] [election] [idle] [watches]`: three Raft nodes in
 * three processes, compared with etcd and JRaft. It needs Linux, etcd, Java and Maven. `watches`
 * has one node and no peer.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { casesOf, createReport, versionOf, type BenchOptions, type Row } from '@settee/bench'
import { measureCommitLag } from './raft/commit-lag.ts'
import { measureElection } from './raft/election.ts'
import { measureIdle } from './raft/idle.ts'
import type { Setup } from './raft/setup.ts'
import { measureWatches } from './raft/watches.ts'
import { measureWrites } from './raft/writes.ts'

const cases: Readonly<Record<string, (setup: Setup) => Promise<void>>> = {
  writes: measureWrites,
  'commit-lag': measureCommitLag,
  election: measureElection,
  idle: measureIdle,
  watches: measureWatches,
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('raft', options)
  const version = await versionOf('settee')
  for (const name of casesOf(options, Object.keys(cases))) {
    await using stack = new AsyncDisposableStack()
    const dir = await mkdtemp(join(tmpdir(), 'settee-bench-raft-'))
    stack.defer(() => rm(dir, { recursive: true, force: true }))
    await cases[name]!({ stack, report, options, dir, version })
  }
  return report.rows()
}
