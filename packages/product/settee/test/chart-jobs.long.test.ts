/** Runs the code of the chart's Jobs against three real nodes with TLS and login. */
import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { connect } from 'node:tls'
import { Secret } from '@settee/kit'
import { commandFile } from '@settee/test-support/process'
import { startRelay } from '@settee/test-support/relay'
import { restoreBackup, takeBackup, type SetteeCommand } from '../src/kubernetes/backups.ts'
import { upgradeNodes, type UpgradeOptions } from '../src/kubernetes/upgrade.ts'
import { viewPods } from '../src/kubernetes/view-pods.ts'
import { host, portOf, TestAuthority } from './support/authority.ts'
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

test('a transfer that breaks midway fails, leaves no file and removes no backup (etcd 8964)', async (t) => {
  const folder = join(cluster.folder, 'interrupted')
  mkdirSync(folder)
  const old = 'a-20200101T000000000Z.settee'
  writeFileSync(join(folder, old), '')
  const authority = new TestAuthority()
  t.after(() => authority.remove())
  const port = portOf({ address: cluster.env['SETTEE_URL']! })
  const ca = readFileSync(cluster.env['SETTEE_TLS_CA']!)
  let cutCount = 0
  let response = Buffer.alloc(0)
  const relay = await startRelay(t, () => connect({ host, port, ca }), {
    tls: authority.issue('relay'),
    // Passes on the headers and the first 50 bytes of the backup.
    filterResponse(bytes, { client, target }) {
      if (!readdirSync(folder).some((name) => name.endsWith('.partial'))) return bytes
      response = Buffer.concat([response, bytes])
      const bodyStart = response.indexOf('\r\n\r\n') + 4
      if (response.length < bodyStart + 100) return undefined
      if (response.toString().startsWith('HTTP/1.1 200')) cutCount++
      client.write(response.subarray(0, bodyStart + 50))
      response = Buffer.alloc(0)
      return void target.destroy()
    },
  })
  const SETTEE_TLS_CA = authority.settingsOf('relay')['tls.ca']!
  const settee = commandWith({ SETTEE_URL: `https://${relay.address}`, SETTEE_TLS_CA })
  const backup = { folder, prefix: 'a', keep: 1, passwordPath: cluster.passwordPath }
  await assert.rejects(takeBackup(settee, backup), /ended before the backup was complete/)
  assert.equal(cutCount, 1)
  assert.deepEqual(readdirSync(folder), [old])
})
