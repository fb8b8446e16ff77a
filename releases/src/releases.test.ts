import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { refuseLocalPaths } from './local-paths.ts'
import { isInDevelopment, parseChangelog, readChangelog, readReleaseCommits } from './published.ts'
import { createTemporaryFolder, currentVersion, folderOf } from './releases.ts'
import { listFilesOf, listReleases, rootDirectory } from './releases.ts'

const changelog = readChangelog()

test('the version in package.json is the newest one in the changelog', () => {
  assert.equal([...changelog.inDevelopment, ...changelog.published][0], currentVersion())
})

test('the published releases in the changelog are those that have a snapshot', () => {
  const snapshots = listReleases().filter((release) => !isInDevelopment(release, changelog))
  assert.deepEqual(snapshots, changelog.published.toSorted())
})

test('the snapshot of each published release has all its files', () => {
  for (const release of changelog.published) {
    const present = readdirSync(folderOf(release))
    const missing = listFilesOf(release).filter((file) => !present.includes(file))
    assert.deepEqual(missing, [], `"${release}" lacks ${missing.join(', ')}`)
  }
})

test('releases/README.md lists the published releases, the earlier ones with a commit', () => {
  const commits = readReleaseCommits()
  assert.deepEqual([...commits.keys()], changelog.published)
  for (const [release, commit] of commits) {
    assert.ok(commit !== undefined || release === currentVersion(), `"${release}" has no commit`)
  }
})

test('a version is in development only while its heading says so', () => {
  const headings = ['4.0.0 (not yet released)', '3.0.0 (2030-01-01)', '2.0.0', '1.0.0 (abc1234)']
  const parsed = parseChangelog(headings.map((heading) => `## ${heading}\n`).join(''))
  assert.deepEqual(parsed.published, ['3.0.0', '2.0.0', 'abc1234'])
  const versions = ['5.0.0', '4.0.0', '3.0.0', '2.0.0', '1.0.0']
  assert.deepEqual(
    versions.filter((version) => isInDevelopment(version, parsed)),
    ['4.0.0'],
  )
})

test('a fixture may name neither the checkout nor the folder in which it was written', () => {
  using folder = createTemporaryFolder()
  mkdirSync(join(folder.path, 'data'))
  const scan = (text: string): void => {
    writeFileSync(join(folder.path, 'data', 'log'), `\0${text}\0`)
    refuseLocalPaths(folder.path, rootDirectory)
  }
  scan('data/quarantine')
  for (const path of [folder.path, import.meta.filename])
    assert.throws(() => scan(path), /log contains the path/)
})
