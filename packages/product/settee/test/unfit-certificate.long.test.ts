/** Tests nodes with certificates that clients would reject. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createApp, type App, type RunningApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { systemClock } from '@settee/kit'
import type { StrictAdmission } from '@settee/wire/internal/secure'
import { filesIn, TestAuthority } from './support/authority.ts'

const database = await sharePostgres()
const [authority, foreign] = [new TestAuthority(), new TestAuthority()]
after(() => database.stop())
after(() => [authority, foreign].map((one) => one.remove()))

const app = createApp({ name: 'node' }).use(cluster)
const quick = { 'cluster.lease': '2s' }
const untilReachable = ({ context: ctx }: RunningApp) =>
  until(() => ctx.cluster!.peers.some(({ isReachable }) => isReachable))

test('a leader hands over when its certificate expires', async () => {
  const dayMs = 86_400_000
  let aheadMs = 0
  const clock = { ...systemClock, now: () => Date.now() + aheadMs }
  const start: App['start'] = (options) => app.start({ ...options, clock })
  await using nodes = new TestCluster(database.url, { ...app, start })
  const expiring = authority.settingsOf('a', { expiresAt: Date.now() + 100 * dayMs })
  const first = await nodes.start(0, { ...quick, ...expiring })
  const second = await nodes.start(1, { ...quick, ...authority.settingsOf('b') })
  await untilReachable(first)
  assert.equal(await nodes.leader(), first)
  aheadMs = 101 * dayMs
  await until(() => second.context.cluster!.isCurrent)
})

test('a leader hands over when a renewal drops its name', async () => {
  await using nodes = new TestCluster(database.url, app)
  const dir = authority.write(authority.issue('a'))
  const first = await nodes.start(0, { ...quick, ...filesIn(dir) })
  const second = await nodes.start(1, { ...quick, ...authority.settingsOf('b') })
  await Promise.all([first, second].map(untilReachable))
  const { cert, key } = authority.issue('a', { hosts: ['elsewhere.example'] })
  writeFileSync(join(dir, 'cert'), cert)
  writeFileSync(join(dir, 'key'), key)
  await (first.context.admission as StrictAdmission).renew()
  await until(() => second.context.cluster!.isCurrent)
})

test('a node with a certificate of another authority reaches no peer, and lets the others lead', async () => {
  await using nodes = new TestCluster(database.url, app)
  const first = await nodes.start(0, authority.settingsOf('a'))
  await nodes.start(1, foreign.settingsOf('b'))
  const third = await nodes.start(2, authority.settingsOf('c'))
  await untilReachable(third)
  await first.stop()
  assert.equal(await nodes.leader(), third)
})
