import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, http } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { loadRules } from './index.ts'
import { sharding } from './module.ts'

const rulesOf = (...shards: string[]) => ({ name: 'shop', shards, tables: {} })

test('rules survive a restart, and only one of two changes to the same version is accepted', async () => {
  await using stack = new AsyncDisposableStack()
  const dataDir = createTemporaryFolder(stack)
  const start = async () => {
    const app = createApp({ name: 'plane', dataDir }).use(sharding)
    const plane = await startControlPlane(stack, app.use(http({ port: 0 })))
    return { plane, url: plane.url }
  }
  const first = await start()
  const set = (request: object) =>
    ask(first.url, '/api/v1/sharding/rules/shop', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ by: 'ada', ...request }),
    })
  assert.equal((await set({ values: rulesOf('z'), dryRun: true })).status, 200)
  assert.equal(first.plane.context.changes.list(10).length, 0)
  const rivals = [rulesOf('a', 'b'), rulesOf('a', 'c')]
  const answers = await Promise.all(rivals.map((values) => set({ values, ifVersion: 0 })))
  const statuses = answers.map(({ status }) => status)
  assert.deepEqual(new Set(statuses), new Set([200, 409]))
  await first.plane.stop()

  const { url } = await start()
  const app = await createApp({ name: 'order' }).start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  assert.deepEqual(await loadRules(app.context, 'shop'), rivals[statuses.indexOf(200)])
  await assert.rejects(
    loadRules(app.context, 'bank'),
    /the rule set "bank" does not exist; .* settee apply/,
  )
})
