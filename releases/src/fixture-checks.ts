/** The checks that open the fixtures of single services, each with the file that it needs. */
import { checkDiskless } from './diskless/check-fixture.ts'
import { checkGateway } from './gateway/check-fixture.ts'
import { checkIds } from './ids/check-fixture.ts'
import { checkKvBackup } from './kv-backup/check-fixture.ts'
import { checkKv } from './kv/check-fixture.ts'
import { checkLostFolder } from './lost-folder/check-fixture.ts'
import { checkPartitions } from './partitions/check-fixture.ts'
import { checkProtocols } from './protocols/check-fixture.ts'
import { checkRaftDirectory } from './raft-directory/check-fixture.ts'
import { snapshotFiles as files, type SnapshotFile } from './releases.ts'
import { checkRepair } from './repair/check-fixture.ts'
import { checkRuntime } from './runtime/check-fixture.ts'
import { checkState } from './state/check-fixture.ts'
import {
  checkWorkflowBackup,
  checkWorkflowCluster,
  checkWorkflows,
} from './workflows/check-fixture.ts'

export type FixtureCheck = [SnapshotFile, title: string, check: (release: string) => Promise<void>]

export const serviceChecks: readonly FixtureCheck[] = [
  [files.kv, 'the key-value store opens', checkKv],
  [files.kvBackup, 'a restored key-value store opens, and its backup restores', checkKvBackup],
  [files.state, 'the state, locks and sequences open', checkState],
  [files.gateway, 'the pending messages and TCC actions of gateways end', checkGateway],
  [files.workflows, 'workflows, evicted work and archives open from a folder', checkWorkflows],
  [files.workflows, 'workflows, evicted work and archives restore', checkWorkflowBackup],
  [files.workflowCluster, 'workflows, rows and archives open in PostgreSQL', checkWorkflowCluster],
  [files.protocols, "what remoting and Nacos's clients have stored still holds", checkProtocols],
  [files.runtime, 'a Dapr workflow, the outbox and a cron binding continue', checkRuntime],
  [files.ids, 'displaced ids are remembered', checkIds],
  [files.partitions, 'partitions and their backup open', checkPartitions],
  [files.repair, 'an unfinished repair ends, and reports its losses', checkRepair],
  [files.raftDirectory, 'a Raft group starts after the founder has left', checkRaftDirectory],
]

/** These are slow or need MySQL, so only the long tests run them, also for earlier releases. */
export const longChecks: readonly FixtureCheck[] = [
  [
    files.disklessPostgres,
    'a node without a disk continues from PostgreSQL',
    (release) => checkDiskless(release, 'postgres', 'journal'),
  ],
  [
    files.disklessPostgres,
    'a folder that was restored from PostgreSQL opens',
    (release) => checkDiskless(release, 'postgres', 'folder'),
  ],
  [
    files.disklessMysql,
    'a node without a disk continues from MySQL',
    (release) => checkDiskless(release, 'mysql', 'journal'),
  ],
  [
    files.disklessMysql,
    'a backup restores into MySQL, with its messages',
    (release) => checkDiskless(release, 'mysql', 'backup'),
  ],
  [
    files.lostFolder,
    'journals open without their folder, and after an unfinished move or takeover',
    checkLostFolder,
  ],
]
