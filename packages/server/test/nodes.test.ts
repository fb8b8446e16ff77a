import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, type Overview } from '@settee/boot'
import { follow } from '@settee/boot/testing'
import { TestCluster } from '@settee/cluster/testing'
import { startPostgres } from '@settee/databases/postgres'
import { createControlPlane } from '../src/index.ts'
import { call, doorOf, quiet, until } from './test-nodes.ts'

const database = await startPostgres()
after(() => database.stop())

test('a follower passes the API on, and applications go to whoever leads', async (t) => {
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [first, second] = [await nodes.start(0, quiet), await nodes.start(1, quiet)]
  const roleAt = async (query: string) =>
    (await call<Overview>(second, `GET /system/overview${query}`)).node?.role
  assert.equal(await roleAt(''), 'leader')
  await until(async () => (await roleAt('?own=true')) === 'follower')
  const stream = await follow(doorOf(second), '/system/overview')
  await stream.until<Overview>('/system/overview', ({ node }) => node?.role === 'leader')

  const argv = [`--url=${doorOf(second)},${doorOf(first)}`]
  const app = await createApp({ name: 'shop' }).start({ argv })
  t.after(() => app.stop())
  const find = app.house.controlPlane.addressOf('job')
  await until(() => find().catch(() => {}))
  await first.stop()
  await stream.ended
  await until(async () => (await find().catch(() => {})) === doorOf(second, 'job'))
  assert.equal(await roleAt('?own=true'), 'leader')
  assert.deepEqual(nodes.failures, [])
})
