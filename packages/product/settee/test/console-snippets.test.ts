/** The code on the console's empty pages runs in a project that has only the package `settee`. */
import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { ask } from '@settee/test-support/http-client'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

const packages = join(import.meta.dirname, '../../..')

for (const [folder, path, expected] of [
  ['transactions/tx', 'registry/services', /shop\.Order/],
  ['work/mq', 'mq/lag', /"acknowledgedTotal":1/],
  ['work/scheduler', 'job/jobs', /"job":"settle".*"workerCount":1/],
  ['calls/registry', 'registry/services', /demo\.Greeter/],
  ['work/saga', 'saga/definitions', /"saga":"deliver/],
  ['work/workflow', 'workflow/definitions', /"workflow":"welcome/],
  ['platform/observe', 'observe/traces', /"service":"reports"/],
  ['product/server', 'application/applications', /"stock"/],
] as const) {
  test(`the example of ${folder} runs`, async (t) => {
    const [code] = Object.values<string>(await import(join(packages, folder, 'web/snippet.ts')))
    const project = createTemporaryFolder(t)
    mkdirSync(join(project, 'node_modules'))
    symlinkSync(join(packages, 'product/settee'), join(project, 'node_modules/settee'))
    writeFileSync(join(project, 'main.mts'), code!)
    const { url } = await startControlPlane(t, createControlPlane())
    const child = startNode(t, ['main.mts'], {
      cwd: project,
      env: { ...process.env, SETTEE_URL: url },
    })
    const isWorking = async () => expected.test((await ask(url, `/api/v1/${path}`)).text)
    assert.equal(await Promise.race([until(isWorking), child.ended]), true)
  })
}
