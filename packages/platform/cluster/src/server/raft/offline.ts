/** Backup and restore of the Raft engine, on the data folder of a stopped node. */
import { existsSync } from 'node:fs'
import { nodeFiles, type JournalCut } from '@settee/journal/internal'
import type { LogFunction } from '@settee/kit/internal'
import { RaftState } from '../../core/raft-state.ts'
import { refused } from '../../errors.ts'
import { decodeCommand, restoreSnapshot } from '../../protocol/raft-frames.ts'
import { readCut, writeRows } from '../journal/cut.ts'
import { parseRaftAddress } from './address.ts'
import { groupName, memberDirOf, readImport, writeImport } from './folder.ts'
import { createLocalLog, RaftEngine } from './raft-engine.ts'

/**
 * Reads the journal as this member has it. Entries that it does not know to be committed are
 * included, because the leader may have acknowledged them.
 *
 * @throws SETTEE_CLUSTER_REFUSED, SETTEE_JOURNAL_LOCKED, or an error that a start would throw.
 */
export async function readRaftCut(dataDir: string, warn: LogFunction): Promise<JournalCut> {
  if (dataDir === '') throw refused('a Raft journal is in the folders of its nodes; add --data DIR')
  const state = (await readImport(dataDir)) ?? (await readMember(dataDir, warn))
  return readCut(new RaftEngine(createLocalLog(state)))
}

async function readMember(dataDir: string, warn: LogFunction): Promise<RaftState> {
  const { readStoredGroup } = await import('@settee/raft/internal')
  const [dir, state] = [memberDirOf(dataDir), new RaftState()]
  const stored = existsSync(dir) ? await readStoredGroup(dir, groupName) : undefined
  if (stored?.snapshot !== undefined) restoreSnapshot(state, stored.snapshot)
  for (const command of stored?.commands ?? []) state.apply(decodeCommand(command))
  if (stored === undefined || !state.isOpen) throw refused(`${dataDir} has no Raft journal`)
  warn(
    `the log of "${stored.name}" ends in term ${stored.last.term} at index ${stored.last.index}; ` +
      'the backup lacks any later decisions that only other nodes have stored',
  )
  return state
}

/** Leaves the journal in the folder, for the node to replicate at the cluster's first start. */
export async function writeRaftCut(
  dataDir: string,
  url: string,
  secret: string,
  cut: JournalCut,
): Promise<void> {
  parseRaftAddress(url)
  const state = new RaftState()
  const engine = new RaftEngine(createLocalLog(state))
  await engine.prepare(secret)
  await writeRows(engine, cut)
  await writeImport(dataDir, state)
  await nodeFiles.syncDir(dataDir)
}
