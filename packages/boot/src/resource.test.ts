import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from './app.ts'
import { defineModule, type AppContext, type ModuleInstance } from './module.ts'
import { defineResource, resourceOf } from './resource.ts'

function moduleOf(name: string, create: (ctx: AppContext) => ModuleInstance, dependsOn?: string[]) {
  return defineModule({ name, summary: '', create, ...(dependsOn && { dependsOn }) })
}

test('handlers share one value, which starts before them and stops after every module', async () => {
  const events: string[] = []
  const record = (event: string) => async () => void events.push(event)
  const client = Symbol('client')
  const pool = defineResource({
    name: 'pool',
    create(ctx) {
      ctx.share(client, () => ({ value: {}, instance: { stop: record('stop client') } }))
      return {}
    },
    start: () => new Promise(setImmediate).then(record('start pool')),
    stop: record('stop pool'),
  })
  const orm = defineResource({
    name: 'orm',
    create: (ctx) => ({ pool: resourceOf(ctx, pool) }),
    start: record('start orm'),
    stop: record('stop orm'),
  })
  const values = new Set<object>()
  const user = (ctx: AppContext) => {
    values.add(resourceOf(ctx, orm))
    return { start: record('start user'), stop: record('stop user') }
  }
  const app = createApp({ name: 'shop' })
    .use(moduleOf('a', user, []))
    .use(moduleOf('b', user, []))
  await (await app.start()).stop()
  assert.equal(values.size, 1)
  assert.equal(
    events.join(', '),
    'start pool, start orm, start user, start user, stop user, stop user, stop client, stop orm, stop pool',
  )
  await (await app.start()).stop()
  assert.equal(values.size, 2, 'each running application has its own value')
})

test('resources start concurrently', async () => {
  const bothStarted = Promise.withResolvers<void>()
  let count = 0
  const start = () => (++count === 2 && bothStarted.resolve(), bothStarted.promise)
  const app = createApp({ name: 'shop' })
  for (const name of ['a', 'b'])
    app.use(defineResource({ name, create: () => 1, start, startTimeoutMs: 5000 }))
  await (await app.start()).stop()
  assert.equal(count, 2)
})

test('a resource that fails to start is named, and released', async () => {
  let stopCount = 0
  const cause = new Error('connect ECONNREFUSED')
  const start = () => Promise.reject(cause)
  const pool = defineResource({ name: 'pool', create: () => 1, start, stop: () => stopCount++ })
  await assert.rejects(createApp({ name: 'shop' }).use(pool).start(), {
    code: 'SETTEE_BOOT_START_FAILED',
    message: /^resource "pool" failed to start: connect ECONNREFUSED/,
    cause,
  })
  assert.equal(stopCount, 1)
})

test('a resource that is first used late is released too, even during or after the stop', async () => {
  const stoppedNames: string[] = []
  const [running, stopping, stopped] = ['running', 'stopping', 'stopped'].map((name) =>
    defineResource({ name, create: () => name, stop: (value) => stoppedNames.push(value) }),
  )
  const app = await createApp({ name: 'shop' })
    .use(moduleOf('a', (ctx) => ({ stop: async () => void resourceOf(ctx, stopping!) })))
    .start()
  resourceOf(app.context, running!)
  await app.stop()
  resourceOf(app.context, stopped!)
  assert.deepEqual(stoppedNames, ['running', 'stopping', 'stopped'])
})

test('a value that nobody would wait for is refused', async () => {
  const app = await createApp({ name: 'shop' }).start()
  const late = defineResource({ name: 'late', create: () => 1, start: () => {} })
  assert.throws(() => resourceOf(app.context, late), {
    code: 'SETTEE_BOOT_BAD_MODULE',
    message: /"late".*use\(\)/,
  })
  const promised = defineResource({ name: 'promised', create: async () => 1 })
  assert.throws(() => resourceOf(app.context, promised), {
    code: 'SETTEE_BOOT_BAD_OPTION',
    message: /"promised" returned a promise/,
  })
  await app.stop()
})
