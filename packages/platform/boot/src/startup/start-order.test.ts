/** Tests the order of a start, and what happens when it hangs, fails or is aborted. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createManualClock, systemClock } from '@settee/kit'
import * as fc from 'fast-check'
import { createApp } from '../app.ts'
import { defineModule } from '../module.ts'

/** Modules whose `start` ends when the test releases it. */
function createFixture() {
  const events: string[] = []
  const latches = new Map<string, PromiseWithResolvers<void>>()
  const app = createApp({ name: 'shop' })
  const add = (name: string, options: { dependsOn?: string[]; startTimeoutMs?: number } = {}) => {
    const latch = Promise.withResolvers<void>()
    latches.set(name, latch)
    const record = (hook: string) => async () => void events.push(`${hook} ${name}`)
    const start = () => record('start')().then(() => latch.promise)
    const create = () => ({ start, open: record('open'), stop: record('stop') })
    app.use(defineModule({ name, summary: '', ...options, create }))
  }
  /** Returns the events since the last call. */
  const release = async (...names: string[]) => {
    for (const name of names) latches.get(name)!.resolve()
    await nextTurn()
    return events.splice(0)
  }
  return { app, add, release, latches }
}

test('modules start as soon as their dependencies have, and stop before them', async () => {
  const { app, add, release } = createFixture()
  add('web', { dependsOn: ['db', 'cache'] })
  add('db', { dependsOn: [] })
  add('cache', { dependsOn: [] })
  add('mail', { dependsOn: ['db'] })
  const started = app.start()
  assert.deepEqual(await release(), ['start db', 'start cache'])
  assert.deepEqual(await release('db'), ['start mail'])
  assert.deepEqual(await release('cache'), ['start web'])
  assert.deepEqual(await release('web'), [])
  assert.deepEqual(await release('mail'), ['open db', 'open cache', 'open web', 'open mail'])
  await (await started).stop()
  assert.deepEqual(await release(), ['stop mail', 'stop web', 'stop cache', 'stop db'])
})

test('a module without dependsOn starts alone, in the order of use()', async () => {
  const { app, add, release } = createFixture()
  add('a', { dependsOn: [] })
  add('old')
  add('older')
  add('b', { dependsOn: [] })
  const started = app.start()
  assert.deepEqual(await release(), ['start a'])
  assert.deepEqual(await release('a'), ['start old'])
  assert.deepEqual(await release('old'), ['start older'])
  assert.deepEqual(await release('older'), ['start b'])
  await release('b')
  await (await started).stop()
})

test('any graph without a cycle starts, and each dependency has started first', async () => {
  const graphs = fc.array(fc.tuple(fc.option(fc.array(fc.nat(), { maxLength: 3 })), fc.nat(9)), {
    maxLength: 8,
  })
  const property = fc.property(graphs, async (graph) => {
    const startedNames = new Set<string>()
    const modules = graph.map(([targets, position], index) => {
      const dependsOn = targets?.flatMap((target) => (index === 0 ? [] : `m${target % index}`))
      const start = async () => {
        for (const name of dependsOn ?? []) assert.ok(startedNames.has(name))
        for (let turn = 0; turn < position % 3; turn++) await nextTurn()
        startedNames.add(`m${index}`)
      }
      const options = { name: `m${index}`, summary: '', create: () => ({ start }) }
      return { position, module: defineModule({ ...options, ...(dependsOn && { dependsOn }) }) }
    })
    const app = createApp({ name: 'shop' })
    for (const { module } of modules.toSorted((a, b) => a.position - b.position)) app.use(module)
    await (await app.start()).stop()
    assert.equal(startedNames.size, graph.length)
  })
  await fc.assert(property, { seed: 1, numRuns: 60 })
})

test('a missing dependency and a cycle are refused before any module starts', async () => {
  const missing = createFixture()
  missing.add('database')
  missing.add('web', { dependsOn: ['databse'] })
  await assert.rejects(missing.app.start(), {
    code: 'SETTEE_BOOT_MISSING_DEPENDENCY',
    message: /"web" depends on "databse".*use\(\), or correct it to "database"/,
  })
  assert.deepEqual(await missing.release(), [])

  const cyclic = createFixture()
  cyclic.add('entry', { dependsOn: ['a'] })
  cyclic.add('a', { dependsOn: ['b'] })
  cyclic.add('b', { dependsOn: ['a'] })
  await assert.rejects(cyclic.app.start(), {
    code: 'SETTEE_BOOT_DEPENDENCY_CYCLE',
    details: { cycle: ['a', 'b', 'a'] },
  })
  assert.deepEqual(await cyclic.release(), [])
})

test('a module that hangs fails the start, and is stopped if it starts later after all', async () => {
  for (const [options, argv, remedy] of [
    [{ startTimeoutMs: 10 }, [], /raise its startTimeoutMs/],
    [{}, ['--start-limit=10ms'], /raise --start-limit/],
  ] as const) {
    const { app, add, release, latches } = createFixture()
    add('db')
    add('slow', options)
    add('web')
    latches.get('db')!.resolve()
    await assert.rejects(app.start({ argv }), {
      code: 'SETTEE_BOOT_START_TIMEOUT',
      message: remedy,
    })
    assert.deepEqual(await release(), ['start db', 'start slow', 'stop db'])
    assert.deepEqual(await release('slow'), ['stop slow'])
  }
})

test('if one concurrent start fails, the others are stopped and its dependents never start', async () => {
  const { app, add, release, latches } = createFixture()
  add('db', { dependsOn: [] })
  add('cache', { dependsOn: [] })
  add('web', { dependsOn: ['cache'] })
  const error = new Error('no database')
  const failed = assert.rejects(app.start(), error)
  await release()
  latches.get('db')!.reject(error)
  assert.deepEqual(await release(), [])
  assert.deepEqual(await release('cache'), ['stop cache'])
  await failed
})

test('an aborted start names the module that it waited for, and opens nothing', async () => {
  const { app, add, release } = createFixture()
  add('db')
  add('slow')
  add('web')
  const controller = new AbortController()
  const failed = assert.rejects(app.start({ signal: controller.signal }), {
    code: 'SETTEE_BOOT_START_ABORTED',
    message: /waited for module "slow"$/,
  })
  assert.deepEqual(await release('db'), ['start db', 'start slow'])
  controller.abort()
  assert.deepEqual(await release('slow'), ['stop slow', 'stop db'])
  await failed
})

test('with opensLater the host decides when modules open, close and stop', async () => {
  const events: string[] = []
  const hooks = ['start', 'open', 'close', 'stop'].map((hook) => [
    hook,
    async () => void events.push(hook),
  ])
  const create = () => Object.fromEntries(hooks)
  const app = createApp({ name: 'shop' }).use(defineModule({ name: 'a', summary: '', create }))
  const running = await app.start({ opensLater: true })
  assert.equal(running.context.notReadyReasons().length, 1)
  for (const step of ['open', 'close', 'stop'] as const) {
    assert.ok(!events.includes(step))
    await Promise.all([running[step](), running[step]()])
  }
  assert.deepEqual(events.splice(0), ['start', 'open', 'close', 'stop'])

  const neverOpened = await app.start({ opensLater: true })
  await neverOpened.stop()
  await assert.rejects(neverOpened.open(), { code: 'SETTEE_BOOT_START_ABORTED' })
  assert.deepEqual(events, ['start', 'stop'])
})

test('a dependency without dependsOn still starts after the modules that were added before it', async () => {
  const { app, add, release } = createFixture()
  add('web', { dependsOn: ['cache'] })
  add('db')
  add('cache')
  const started = app.start()
  assert.deepEqual(await release(), ['start db'])
  assert.deepEqual(await release('db'), ['start cache'])
  assert.deepEqual(await release('cache'), ['start web'])
  await release('web')
  await (await started).stop()
})

test('a failed start waits once for all modules that hang', async (t) => {
  const { app, add, release } = createFixture()
  add('a', { dependsOn: [] })
  add('b', { dependsOn: [] })
  const controller = new AbortController()
  const failed = assert.rejects(app.start({ signal: controller.signal }), {
    code: 'SETTEE_BOOT_START_ABORTED',
  })
  await release()
  const clock = createManualClock()
  t.mock.method(systemClock, 'after', clock.after.bind(clock))
  controller.abort()
  await release()
  clock.advance(2000)
  assert.equal(await Promise.race([failed, nextTurn('still waiting')]), undefined)
})
