/** Runs the project that `settee init` of a release wrote, unchanged, on today's packages. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { environmentWith } from './processes.ts'
import { rootDirectory, snapshotFiles, unpackFixture } from './releases.ts'

export async function checkProject(release: string): Promise<void> {
  using project = unpackFixture(release, snapshotFiles.project)
  symlinkSync(join(rootDirectory, 'node_modules'), join(project.path, 'node_modules'), 'junction')
  writeFileSync(join(project.path, 'package.json'), '{ "type": "module" }')
  const { stdout } = await promisify(execFile)(process.execPath, ['src/main.ts', '--once'], {
    cwd: project.path,
    env: environmentWith({ XDG_STATE_HOME: project.path }),
    timeout: 120_000,
  })
  assert.match(stdout, /Both databases agree/)
}
