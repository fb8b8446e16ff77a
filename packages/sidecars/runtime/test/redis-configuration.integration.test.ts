import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startRedis } from '@settee/databases/redis'
import { until } from '@settee/test-support/until'
import { Redis } from 'ioredis'
import { component, startEnvironment } from './support/runtime.ts'

test('a configuration in Redis is read and followed, also across a lost connection', async (t) => {
  const { startRuntime, startHttpApp } = await startEnvironment(t)
  const server = await startRedis({ args: ['--notify-keyspace-events', 'El'] })
  const admin = new Redis(server.url).on('error', () => {})
  t.after(() => {
    admin.disconnect()
    return server.stop()
  })
  const updates: unknown[] = []
  const { address: app } = await startHttpApp(({ body }) => {
    updates.push((JSON.parse(String(body)) as { items: unknown }).items)
    return {}
  })
  const components = [
    component('db', 'configuration.redis', {
      redisHost: `${server.host}:${server.port}`,
      redisUsername: server.user,
      redisPassword: server.password,
    }),
    component('locked', 'configuration.redis', {
      redisHost: `${server.host}:${server.port}`,
      redisUsername: 'nobody',
      redisPassword: 'wrong',
    }),
  ]
  const { request } = await startRuntime('shop', { app, components })
  const get = (path: string) => request('GET', `/v1.0/configuration/${path}`)
  const next = () => until(() => updates.shift())
  await admin.mset({ rate: '1.10||7', name: '茶', empty: '' })
  await admin.hset('hash', 'a', 1)
  const rate = { value: '1.10', version: '7' }
  assert.deepEqual(await (await get('db')).json(), { rate, name: { value: '茶' } })
  assert.deepEqual(await (await get('db?key=rate&key=none&key=hash')).json(), { rate })
  assert.equal((await get('locked')).status, 500)

  assert.equal((await get('db/subscribe?key=rate')).status, 200)
  assert.match(String(await admin.config('GET', 'notify-keyspace-events')), /,.*l/)
  await admin.mset({ name: 'other', rate: '2' })
  assert.deepEqual(await next(), { rate: { value: '2' } })
  await admin.multi().call('CLIENT', 'KILL', 'TYPE', 'pubsub').set('rate', '3||8').exec()
  assert.deepEqual(await next(), { rate: { value: '3', version: '8' } })
  await admin.del('rate')
  assert.deepEqual(await next(), { rate: {} })
})
