// Needs its own process: it installs fake timers, and counts the warnings of the process.
import assert from 'node:assert/strict'
import nodeCrypto, { getRandomValues, randomBytes, randomInt, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import os, { hostname } from 'node:os'
import { hrtime } from 'node:process'
import { test, type TestContext } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { createApp, defineWorkflow, orchestrate, refuse, workflows, type Flow } from './index.ts'
import { testApp, type TestAppOptions } from './testing.ts'

const code = 'SETTEE_WORKFLOW_NONDETERMINISTIC'
const readGlobals = () => [Date, Date.now, Math.random, setTimeout, randomUUID, delay, hostname]
const realGlobals = readGlobals()

function collectWarnings(t: TestContext): string[] {
  const messages: string[] = []
  t.mock.method(process, 'emitWarning', (message: string, options?: { code?: string }) => {
    if (options?.code === code) messages.push(message)
  })
  return messages
}

async function start(
  run: (flow: Flow) => Promise<unknown>,
  options: TestAppOptions = {},
  definition = {},
) {
  const workflow = defineWorkflow('payment', run, definition)
  const app = createApp({ name: 'shop' }).use(orchestrate(workflow))
  const tested = await testApp(app, { argv: ['--log.level=error'], ...options })
  const client = workflows(tested.app.context)
  return { ...tested, run: async () => client.result(workflow, (await client.start(workflow)).id) }
}

test('each place gets one warning with the call, its line and the replacement', async (t) => {
  const calls: [string, string, () => unknown][] = [
    ['Date.now()', 'now', () => Date.now()],
    ['new Date()', 'now', () => new Date()],
    ['Date()', 'now', () => Date()],
    ['performance.now()', 'now', () => performance.now()],
    ['process.hrtime()', 'now', () => hrtime()],
    ['process.hrtime.bigint()', 'now', () => process.hrtime.bigint()],
    ['Temporal.Now.instant()', 'now', () => Temporal.Now.instant()],
    ['Math.random()', 'random', () => Math.random()],
    ['crypto.randomUUID()', 'uuid', () => crypto.randomUUID()],
    ['crypto.randomUUID()', 'uuid', () => nodeCrypto.randomUUID()],
    ['crypto.randomUUID()', 'uuid', () => randomUUID()],
    ['crypto.randomInt()', 'step', () => randomInt(6)],
    ['crypto.randomBytes()', 'step', () => randomBytes(1)],
    ['crypto.getRandomValues()', 'step', () => getRandomValues(new Uint8Array(1))],
    ['setTimeout()', 'sleep', () => clearTimeout(setTimeout(() => {}))],
    ['setTimeout()', 'sleep', () => delay(0)],
    ['AbortSignal.timeout()', 'sleep', () => AbortSignal.timeout(1)],
  ]
  const warnings = collectWarnings(t)
  await using tested = await start(async (flow) => {
    const [first, second, third, ...others] = calls.map(([, , call]) => call)
    first!()
    await flow.step('hold', () => {}).then(second)
    await flow.cleanUp(async () => third!())
    await Promise.all(['capture', 'mail'].map((name) => flow.step(name, () => {})))
    for (const call of others) call()
  })
  await tested.run()
  await tested.run()
  const lines = readFileSync(import.meta.filename, 'utf8').split('\n')
  const firstLine = lines.findIndex((line) => line.includes('const calls')) + 2
  assert.deepEqual(
    warnings.map((message) => message.replace(/:\d+,/, ',')),
    calls.map(
      ([call, method], index) =>
        `workflow "payment" calls ${call} outside a step, at ${import.meta.filename}:${firstLine + index}, so a replay can differ; use flow.${method}()`,
    ),
  )
})

test('flow, steps, compensations, schemas, loggers and fixed dates are not reported', async (t) => {
  const warnings = collectWarnings(t)
  const callers = new Set<string>()
  const use = (caller: string) => callers.add(caller) && `${Date.now()} ${randomUUID()}`
  t.mock.method(console, 'log', use)
  const validate = () => ({ value: use('schema') })
  const run = async (flow: Flow) => {
    flow.log('begun', { at: flow.now(), id: flow.uuid(), number: flow.random() })
    console.log('console')
    tested.app.context.log.error('this line is expected')
    flow.setStatus(new Date(5))
    await flow.step('hold', () => use('step'), { compensate: () => use('compensation') })
    const date = await flow.step('read', () => Date === realGlobals[0] && new Date())
    throw refuse(`a date: ${date instanceof Date && date.constructor === Date}`)
  }
  const schema = { '~standard': { version: 1, vendor: 'test', validate } }
  await using tested = await start(run, { nondeterminism: 'fail' }, { schema })
  await assert.rejects(tested.run(), /a date: true/)
  assert.deepEqual([...callers], ['schema', 'console', 'step', 'compensation'])
  assert.deepEqual(warnings, [])
})

test('"fail" fails only the test that made the call, even if the function catches errors', async (t) => {
  const warnings = collectWarnings(t)
  const draw = async () => typeof randomUUID()
  const run = () => draw().catch(() => 'caught')
  await using ignoring = await start(run, { nondeterminism: 'ignore' })
  await using idle = await start(run, { nondeterminism: 'fail' })
  await using strict = await start(run, { nondeterminism: 'fail' })
  await using later = await start(run, { nondeterminism: 'fail' })
  await ignoring.run()
  assert.deepEqual(warnings, [])
  for (const tested of [strict, later]) {
    assert.equal(await tested.run(), 'string')
    await assert.rejects(tested.stop(), { code, message: warnings[0] })
  }
  await idle.stop()
  assert.equal(warnings.length, 1)
  assert.deepEqual(readGlobals(), realGlobals)
})

test('fake timers and mocks keep working, and may outlast the application', async (t) => {
  const warnings = collectWarnings(t)
  await using tested = await start(async () => [Date.now(), new Date().getTime(), Math.random()])
  t.mock.timers.enable({ apis: ['Date', 'setInterval'], now: 7 })
  t.mock.method(Math, 'random', () => 0.5)
  t.mock.method(os, 'hostname', () => 'mocked')
  assert.deepEqual(await tested.run(), [7, 7, 0.5])
  await tested.stop()
  assert.equal(warnings.length, 3)
  assert.equal(Date.now(), 7)
  t.mock.reset()
  assert.deepEqual(readGlobals(), realGlobals)
})

test('a mistake in the option is refused', async () => {
  const app = createApp({ name: 'shop' })
  await assert.rejects(testApp(app, { nondeterminism: true } as never), /must be "warn", "fail"/)
  await assert.rejects(testApp(app, { nonDeterminism: 'fail' } as never), /nonDeterminism/)
})
