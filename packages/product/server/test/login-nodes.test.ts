import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, http } from '@settee/boot'
import { follow } from '@settee/test-support/http-client'
import { until } from '@settee/test-support/until'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { startPostgres } from '@settee/databases/postgres'
import { login } from '@settee/login/internal/module'
import { log } from '@settee/observe/log'
import { loginSettings, urlOf, Visitor } from './support/login.ts'

test('a session is valid on each node, under a new leader and without one; the hash chain continues', async () => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await startPostgres(), (one) => one.stop())
  const settings = loginSettings(stack)
  const app = createApp({ name: 'settee' })
    .use(log)
    .use(cluster)
    .use(login)
    .use(http({ port: 0 }))
  const nodes = stack.use(new TestCluster(database.url, app))
  const first = await nodes.start(0, settings)
  await nodes.leader()
  // This node lacks the login option, and has served a request before any user existed.
  const second = await nodes.start(1, { token: settings.token, 'log.level': 'off' })
  const service = new Visitor(urlOf(second), { authorization: `Bearer ${settings.token}` })
  await service.status('v1/cluster/nodes')
  const admin = await (await new Visitor(urlOf(first)).logIn()).add('ada', 'admin')
  admin.url = urlOf(second)
  await until(async () => (await admin.status('v1/cluster/nodes')) === 200)
  const vera = await admin.add('vera', 'viewer')
  assert.equal(await new Visitor(urlOf(first), vera.headers).status(), 200)
  assert.equal(await vera.status('v1/login/users'), 403)

  await first.stop()
  await nodes.leader()
  assert.equal(await service.status(), 401)
  admin.url = urlOf(await nodes.start(0, settings))
  const stream = await follow(admin.url, '/system/incidents', { headers: vera.headers })
  await stream.until('/system/incidents')
  assert.equal(await admin.status('v1/login/users/vera/remove', {}), 200)
  await stream.ended
  assert.partialDeepStrictEqual(second.context.changes.chain, { linkCount: 6, break: null })

  await database.stop()
  await second.stop()
  assert.equal(await admin.status('v1/cluster/nodes'), 200)
  assert.equal(await new Visitor(admin.url).status('v1/cluster/nodes'), 401)
})
