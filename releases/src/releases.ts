/** Finds the releases: each folder of `fixtures/` is one, named by its version or its commit. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

export const rootDirectory: string = join(import.meta.dirname, '..', '..')

/** The files that `npm run release:snapshot` writes into the folder of a release. */
export const snapshotFiles = {
  names: 'names.json',
  declarations: 'declarations.tar.gz',
  project: 'project.tar.gz',
  standalone: 'standalone.tar.gz',
  cluster: 'cluster.tar.gz',
  raft: 'raft.tar.gz',
  kv: 'kv.tar.gz',
  state: 'state.tar.gz',
  gateway: 'gateway.tar.gz',
  workflows: 'workflows.tar.gz',
  workflowCluster: 'workflow-cluster.tar.gz',
  protocols: 'protocols.tar.gz',
  runtime: 'runtime.tar.gz',
  kvBackup: 'kv-backup.tar.gz',
  ids: 'ids.tar.gz',
  partitions: 'partitions.tar.gz',
  repair: 'repair.tar.gz',
  raftDirectory: 'raft-directory.tar.gz',
  disklessPostgres: 'diskless-postgres.tar.gz',
  disklessMysql: 'diskless-mysql.tar.gz',
  lostFolder: 'lost-folder.tar.gz',
} as const

export type SnapshotFile = (typeof snapshotFiles)[keyof typeof snapshotFiles]

const { names, declarations, project, standalone, cluster, raft, kv, state, gateway } =
  snapshotFiles

/** The files that describe the public API, which only the last release keeps. All others hold data. */
export const apiFiles: readonly SnapshotFile[] = [names, declarations, project]

/** The releases whose snapshots have fewer files than today's. */
const earlyFiles: Readonly<Record<string, readonly SnapshotFile[]>> = {
  '0157875': [],
  '6ed8e4b': [standalone, cluster],
  '0.2.0': [standalone, cluster, raft, kv, state, gateway],
  '0.3.0': [
    standalone,
    cluster,
    raft,
    kv,
    state,
    gateway,
    snapshotFiles.workflows,
    snapshotFiles.workflowCluster,
    snapshotFiles.protocols,
    snapshotFiles.runtime,
    snapshotFiles.kvBackup,
    snapshotFiles.ids,
    snapshotFiles.partitions,
    snapshotFiles.repair,
    snapshotFiles.raftDirectory,
  ],
}

export function listFilesOf(release: string): readonly SnapshotFile[] {
  return earlyFiles[release] ?? Object.values(snapshotFiles)
}

export type TemporaryFolder = ReturnType<typeof mkdtempDisposableSync>

/** @param release the name of a release, or the absolute path of a temporary snapshot. */
export function folderOf(release: string): string {
  return resolve(rootDirectory, 'releases', 'fixtures', release)
}

/** The names of all releases, or of those whose folder has `file`. */
export function listReleases(file = ''): string[] {
  return readdirSync(folderOf(''))
    .filter((release) => existsSync(join(folderOf(release), file)))
    .toSorted()
}

export function listEarlierReleases(file = ''): string[] {
  return listReleases(file).filter((release) => release !== currentVersion())
}

export function currentVersion(): string {
  return readJson<{ version: string }>(join(rootDirectory, 'package.json')).version
}

export function readJson<Value>(path: string): Value {
  return JSON.parse(readFileSync(path, 'utf8')) as Value
}

/** What the release has answered, from the folder of an unpacked fixture. */
export function readRecord<Record>(folder: string): Record {
  return readJson(join(folder, 'record.json'))
}

export function createTemporaryFolder(): TemporaryFolder {
  return mkdtempDisposableSync(join(tmpdir(), 'settee-release-'))
}

/** Unpacks an archive of a release into a new temporary folder. */
export function unpackFixture(release: string, file: string): TemporaryFolder {
  const folder = createTemporaryFolder()
  unpackInto(folder.path, release, file)
  return folder
}

export function unpackInto(folder: string, release: string, file: string): void {
  execFileSync('tar', ['-xmzf', join(folderOf(release), file), '-C', folder])
}

/** Packs `entry` of `folder` without the name of the user who owns the files. */
export function packFixture(archive: string, folder: string, entry = '.'): void {
  const anonymous = ['--owner=0', '--group=0', '--numeric-owner']
  execFileSync('tar', [...anonymous, '-czf', archive, '-C', folder, entry])
}
