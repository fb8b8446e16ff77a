/** The project that `settee init` of each release wrote still runs, unchanged, on today's packages. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { environmentWith } from '../src/processes.ts'
import { listReleases, rootDirectory, snapshotFiles, unpackFixture } from '../src/releases.ts'

for (const release of listReleases()) {
  test(`the project of "settee init" of ${release} runs and passes its audit`, async () => {
    using project = unpackFixture(release, snapshotFiles.project)
    symlinkSync(join(rootDirectory, 'node_modules'), join(project.path, 'node_modules'), 'junction')
    writeFileSync(join(project.path, 'package.json'), '{ "type": "module" }')
    const { stdout } = await promisify(execFile)(process.execPath, ['src/main.ts', '--once'], {
      cwd: project.path,
      env: environmentWith({
        XDG_STATE_HOME: project.path,
        // The first release had no such port, so its project does not ask for a free one.
        ...(release === '0157875' && { SETTEE_OBSERVE_PORT: '0' }),
      }),
      timeout: 120_000,
    })
    assert.match(stdout, /Both databases agree/)
  })
}
