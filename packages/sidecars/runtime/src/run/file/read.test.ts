import assert from 'node:assert/strict'
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { findRunFile, readRunFile } from './read.ts'

const folder = realpathSync(createTemporaryFolder(untilExit))
for (const path of ['a/.dapr/resources', 'b/own', 'shared', 'home/.dapr/components'])
  mkdirSync(join(folder, path), { recursive: true })

function read(text: string, warn: (message: string) => void = assert.fail) {
  writeFileSync(join(folder, 'dapr.yaml'), `version: 1\n${text}`)
  return readRunFile(findRunFile(folder), warn)
}

test("the resources are the application's, or else the shared ones, or else the user's", () => {
  const listPaths = (shared: string) =>
    read(`common: { runtimePath: home, ${shared} }
apps: [{ appDirPath: a }, { appDirPath: b, resourcesPath: own }, { appDirPath: b, appID: c }]`).map(
      ({ flags }) => flags.at(-1)!.replace(`--resources-path=${folder}/`, ''),
    )
  assert.deepEqual(listPaths('resourcesPaths: [shared]'), ['a/.dapr/resources', 'b/own', 'shared'])
  assert.equal(listPaths('')[2], 'home/.dapr/components')
})

test("an application's keys override the shared ones, and values keep their spelling", () => {
  const warnings: string[] = []
  const [app] = read(
    `common: { logLevel: debug, appProtocol: grpc, env: { A: 1.10, B: x } }
apps: [{ appDirPath: a, logLevel: warn, env: { B: true }, command: [sleep, 007], colour: red }]`,
    (message) => warnings.push(message),
  )
  const { appId, env, command, flags } = app!
  assert.deepEqual([appId, env, command], ['a', { A: '1.10', B: 'true' }, ['sleep', '007']])
  assert.ok(flags.includes('--log-level=warn') && flags.includes('--app-protocol=grpc'))
  assert.match(warnings.join(), /apps\[0\].colour has no effect/)
})

test('a file that cannot be run is refused with the position', () => {
  for (const [apps, message] of [
    ['{ appDirPath: c }', /dapr.yaml:2:\d+: apps\[0\].appDirPath names .*does not exist/],
    ['{ appDirPath: a }, { appDirPath: b, appID: a }', /repeats the app id "a"/],
    ['{ appDirPath: a, dependsOn: [x] }', /needs "x", which is not in this file/],
    ['{ appDirPath: a, dependsOn: b }, { appDirPath: b, dependsOn: a }', /cycle: a, b, a/],
  ] as const)
    assert.throws(() => read(`apps: [${apps}]`), message)
})
