/** Writes each file of a snapshot with the code of a checkout. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres } from '@settee/databases/postgres'
import { refuseLocalPaths } from './local-paths.ts'
import { encodeNames } from './names/names.ts'
import { readNames } from './names/read-names.ts'
import { findMainPackage } from './packages.ts'
import { environmentWith } from './processes.ts'
import { createTemporaryFolder, packFixture, snapshotFiles, type SnapshotFile } from './releases.ts'
import { emitDeclarations } from './signatures/emit.ts'

type Writer = (root: string, target: string) => void | Promise<void>

export const snapshotWriters: Readonly<Record<SnapshotFile, Writer>> = {
  [snapshotFiles.names]: async (root, target) =>
    writeFileSync(target, encodeNames(await readNames(root))),
  [snapshotFiles.declarations]: async (root, target) => {
    using folder = createTemporaryFolder()
    await emitDeclarations(root, folder.path)
    refuseLocalPaths(folder.path, root)
    packFixture(target, folder.path)
  },
  [snapshotFiles.project]: (root, target) =>
    packFixture(target, join(findMainPackage(root), 'templates', 'two-services'), 'src'),
  [snapshotFiles.standalone]: (root, target) => writeData(root, target, 'data'),
  [snapshotFiles.cluster]: (root, target) => writeWithDatabase(root, target, 'data'),
  [snapshotFiles.raft]: (root, target) => writeData(root, target, 'data', ['raft']),
  [snapshotFiles.kv]: (root, target) => writeData(root, target, 'kv'),
  [snapshotFiles.state]: (root, target) => writeWithDatabase(root, target, 'state'),
  [snapshotFiles.gateway]: (root, target) => writeData(root, target, 'gateway'),
  [snapshotFiles.workflows]: (root, target) => writeData(root, target, 'workflows'),
  [snapshotFiles.workflowCluster]: (root, target) => writeWithDatabase(root, target, 'workflows'),
  [snapshotFiles.protocols]: (root, target) => writeData(root, target, 'protocols'),
  [snapshotFiles.runtime]: (root, target) => writeData(root, target, 'runtime'),
  [snapshotFiles.kvBackup]: (root, target) => writeData(root, target, 'kv-backup'),
  [snapshotFiles.ids]: (root, target) => writeData(root, target, 'ids'),
  [snapshotFiles.partitions]: (root, target) => writeWithDatabase(root, target, 'partitions'),
  [snapshotFiles.repair]: (root, target) => writeData(root, target, 'repair'),
  [snapshotFiles.raftDirectory]: (root, target) => writeData(root, target, 'raft-directory'),
  [snapshotFiles.disklessPostgres]: (root, target) => writeWithDatabase(root, target, 'diskless'),
  [snapshotFiles.disklessMysql]: (root, target) =>
    writeWithDatabase(root, target, 'diskless', startMysql),
  [snapshotFiles.lostFolder]: (root, target) => writeWithDatabase(root, target, 'lost-folder'),
}

async function writeWithDatabase(
  root: string,
  archive: string,
  kind: string,
  start: () => Promise<{ url: string; stop(): Promise<void> }> = startPostgres,
): Promise<void> {
  const server = await start()
  try {
    await writeData(root, archive, kind, [server.url])
  } finally {
    await server.stop()
  }
}

/** Runs `write-process.ts` of the folder `kind` on an empty folder, and packs what it leaves. */
async function writeData(
  root: string,
  archive: string,
  kind: string,
  args: readonly string[] = [],
): Promise<void> {
  using folder = createTemporaryFolder()
  const script = join(root, 'releases', 'src', kind, 'write-process.ts')
  const writer = fork(script, [folder.path, ...args], { env: environmentWith() })
  const [code] = await once(writer, 'exit')
  if (code !== 0) throw new Error(`the writer of the fixture ended with code ${code}`)
  refuseLocalPaths(folder.path, root)
  packFixture(archive, folder.path)
}
