// covers: settee deploy
/** Runs the code of the chart's Jobs against three real nodes with TLS and login. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Secret } from '@settee/kit'
import { commandFile } from '@settee/test-support/process'
import { restoreBackup, takeBackup, type SetteeCommand } from '../src/kubernetes/backups.ts'
import { upgradeNodes, type UpgradeOptions } from '../src/kubernetes/upgrade.ts'
import { viewPods } from '../src/kubernetes/view-pods.ts'
import { brokenRevision, KubernetesNodes } from './support/kubernetes-nodes.ts'

const cluster = new KubernetesNodes()
let options: UpgradeOptions
before(async () => {
  options = { ...(await cluster.start()), nodeTimeoutMs: 120_000, pollMs: 150, log() {} }
})
after(() => cluster.disposeAsync())

function commandWith(env: Record<string, string>): SetteeCommand {
  return { file: commandFile, env: { ...env, NODE_OPTIONS: '--conditions=@settee/source' } }
}

test('an upgrade that changes nothing restarts nothing', async () => {
  await upgradeNodes(options)
  assert.deepEqual(cluster.deletions, [])
})

test('an upgrade replaces one pod at a time, and the leader last', async () => {
  cluster.revision = 'second'
  await upgradeNodes(options)
  const deletions = cluster.deletions.splice(0)
  assert.equal(new Set(deletions.map(({ pod }) => pod)).size, 3)
  for (const { readyCount } of deletions) assert.equal(readyCount, 3)
  assert.deepEqual(
    deletions.slice(0, 2).map(({ wasLeader }) => wasLeader),
    [false, false],
  )
})

test('a node that does not come back stops the upgrade, and a rollback replaces only it', async () => {
  cluster.revision = brokenRevision
  const impatient = {
    ...options,
    // The limit shrinks only when a pod has been deleted, so that a slow machine gets that far.
    get nodeTimeoutMs() {
      return cluster.deletions.length === 0 ? options.nodeTimeoutMs : 1000
    },
  }
  await assert.rejects(upgradeNodes(impatient), /Pods replaced: settee-\d\. .*helm rollback/)
  assert.equal(cluster.deletions.length, 1)

  cluster.revision = 'second'
  await upgradeNodes(options)
  const [broken, ...others] = cluster.deletions.splice(0).map(({ pod }) => pod)
  assert.deepEqual(others, [broken])
})

test('the nodes are read with any token of a list, and a wrong token is named', async () => {
  const wrong = new Secret('the-next-token')
  for (const pod of await viewPods({ ...options, tokens: [wrong, ...options.tokens] })) {
    assert.notEqual(pod.report, undefined)
  }
  for (const { problem } of await viewPods({ ...options, tokens: [wrong] })) {
    assert.match(problem, /refuses the token/)
  }
})

test('only a successful backup removes old ones, and a restore takes the newest', async () => {
  const folder = join(cluster.folder, 'backups')
  mkdirSync(folder)
  const [oldest, older] = ['a-20200101T000000000Z.settee', 'a-20200102T000000000Z.settee']
  const [abandoned, running] = [`${oldest}.1.partial`, `${older}.2.partial`]
  const manual = 'a-manual.settee'
  for (const name of [oldest, older, running, manual]) writeFileSync(join(folder, name), '')
  const backup = { folder, prefix: 'a', keep: 2, passwordPath: cluster.passwordPath }

  // This password file exists, and has another text.
  const refused = { ...backup, keep: 1, passwordPath: join(cluster.folder, 'token') }
  await assert.rejects(takeBackup(commandWith(cluster.env), refused), /settee login has failed/)
  assert.equal(readdirSync(folder).length, 4)

  writeFileSync(join(folder, abandoned), '')
  utimesSync(join(folder, abandoned), 0, 0)
  const report = await takeBackup(commandWith(cluster.env), backup)
  const newest = /a-\w+\.settee/.exec(report)![0]
  assert.deepEqual(readdirSync(folder).toSorted(), [older, running, newest, manual])

  const data = join(cluster.folder, 'restored')
  const restoring = commandWith({ SETTEE_DATA: data, SETTEE_JOURNAL: 'raft://a=127.0.0.1:1' })
  assert.match(await restoreBackup(restoring, folder, ''), new RegExp(`${newest} was restored`))
  assert.ok(existsSync(join(data, 'mq')))

  writeFileSync(join(folder, `a-b-${oldest.slice(2)}`), '')
  await assert.rejects(restoreBackup(restoring, folder, ''), /several releases/)
})
