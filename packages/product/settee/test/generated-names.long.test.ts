/** Every name and id that Settee accepts works in the SDK, URLs, commands, metrics and headers. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { Module } from '@settee/boot'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import * as fc from 'fast-check'
import { settingsOf } from '@settee/boot'
import * as settee from '../src/index.ts'
import { callCommand } from './support/call-command.ts'

const words = ['a', 'Z', '7', '-', '--', '_', '.', '..', '__proto__', 'constructor']
const letters = [...words, 'é', '扣款', '𠮷']
const signs = [
  ...letters,
  ...String.raw`/ \ % %2E %41 ? & = + ! !undo ~1 " ' , ; * | ( [ { $& 😀`.split(' '),
]
const printable = [...signs, ' ', ':', '@', '#', '#1']
const nameCount = 20

/** Each piece alone, and then combinations. */
async function generate(pieces: readonly string[], rule = /^/): Promise<string[]> {
  const combined = fc.string({ unit: fc.constantFrom(...pieces), minLength: 2, maxLength: 5 })
  const names = new Set([
    ...pieces,
    ...(await fc.sample(combined, { seed: 1, numRuns: nameCount })),
  ])
  return [...names].filter((name) => rule.test(name))
}

const definitionNames = await generate(letters, /^\p{L}/u)
const ids = await generate([...printable, '\n', '\0', '\u202E'], /^(?!\.\.?$)/)
const pick = <Item>(items: readonly Item[], index: number): Item => items[index % items.length]!

/** A control plane with a data folder, and an application with `modules`. */
async function openSite(t: TestContext, modules: readonly Module[]) {
  const dataDir = createTemporaryFolder(t)
  async function start() {
    const plane = await startControlPlane(t, createControlPlane({ dataDir }))
    const app = await settee
      .createApp({ name: 'shop' })
      .use(modules)
      .start({ argv: ['--url', plane.url, '--log.level=error'] })
    onCleanUp(t, () => app.stop())
    return { plane, app }
  }
  let running = await start()
  return {
    context: () => running.app.context,
    async restart() {
      await running.app.stop()
      await running.plane.stop()
      running = await start()
    },
    /** Returns the response of the admin API, and the command's output as `printed`. */
    async run(command: string, ...names: string[]): Promise<Record<string, unknown>> {
      const called = await callCommand(running.plane.url, [...command.split(' '), '--', ...names])
      return { ...(called.answer as object), printed: called.render() }
    },
    async assertLabels(label: string, values: readonly string[]) {
      const pairs = values.map((value) => `${label}=${JSON.stringify(value)}`)
      await until(
        async () => {
          const text = await (await fetch(`${running.plane.url}/metrics`)).text()
          return pairs.every((pair) => text.includes(pair))
        },
        { intervalMs: 250, what: `metrics with the label ${label}` },
      )
    },
  }
}

/** Waits for `count` idempotency keys. They must all differ, and pass through a header unchanged. */
async function assertKeys(keys: readonly string[], count: number): Promise<void> {
  await until(() => keys.length >= count)
  assert.equal(new Set(keys).size, count)
  for (const key of keys) assert.equal(new Headers({ key }).get('key'), key)
}

test('jobs and their ids', async (t) => {
  const names = await generate([...letters, ':'], /^[\p{L}\p{N}]/u)
  const keys: string[] = []
  const site = await openSite(
    t,
    names.map((name) =>
      settee.schedule(name, {}, (run) => {
        assert.equal(run.job, name)
        keys.push(run.idempotencyKey)
      }),
    ),
  )
  const enqueueAll = () =>
    Promise.all(
      ids.map((id, index) => settee.jobs(site.context()).enqueue(pick(names, index), 1, { id })),
    )
  await enqueueAll()
  await assertKeys(keys, ids.length)
  await site.restart()
  assert.ok((await enqueueAll()).every(({ isDuplicate }) => isDuplicate))
  for (const name of names) {
    await site.run('job run', name)
    assert.equal((await site.run('job show', name))['job'], name)
  }
  await assertKeys(keys, ids.length + names.length)
  await site.assertLabels('handler', names)
})

test('topics and the ids of messages', async (t) => {
  const names = await generate([...words, '%', '%41', '|'])
  const messageIds = await generate([...signs, '#', '@', '@99'], /^[!-~]+$/)
  const keys: string[] = []
  const site = await openSite(
    t,
    names.map((name) =>
      settee.consume(settee.topic(name), (_, message) => {
        assert.equal(message.topic, name)
        keys.push(message.idempotencyKey)
      }),
    ),
  )
  for (const [index, id] of messageIds.entries())
    await settee.producer(site.context()).send(settee.topic(pick(names, index)), 1, { id })
  await assertKeys(keys, messageIds.length)
  await site.restart()
  const storedNames: string[] = []
  for (const name of names) {
    await site.run('mq send', name, '1')
    const { topic, printed } = await site.run('mq show', name)
    assert.ok(String(printed).includes(name), name)
    storedNames.push(String(topic))
  }
  for (const [index, id] of messageIds.entries())
    assert.equal((await site.run('mq message', pick(names, index), id))['id'], id)
  await assertKeys(keys, messageIds.length + names.length)
  await site.assertLabels('topic', storedNames)
})

test('both spellings of a dot name one topic, with the same idempotency keys', async (t) => {
  const names = ['invoice.paid', 'invoice%2Epaid']
  const seen: string[] = []
  const site = await openSite(
    t,
    names.map((name, index) =>
      settee.consume(
        settee.topic(name),
        (_, { topic, idempotencyKey }) => seen.push(`${topic} ${idempotencyKey}`),
        { group: `g${index}` },
      ),
    ),
  )
  for (const name of names)
    await settee.producer(site.context()).send(settee.topic(name), 1, { id: 'm' })
  await until(() => seen.length === 2)
  assert.deepEqual(seen.toSorted(), [
    'invoice%2Epaid invoice%2Epaid/g1/m',
    'invoice.paid invoice%2Epaid/g0/m',
  ])
  for (const name of names) assert.equal((await site.run('mq show', name))['messageTotal'], 1)
})

test('workflows, their ids, steps and events', async (t) => {
  const steps = await generate(printable)
  const keys: string[] = []
  const record = (step: { idempotencyKey: string }) => keys.push(step.idempotencyKey)
  const all = definitionNames.map((name) =>
    settee.defineWorkflow(name, async (flow, step: string) => {
      await flow.step(step, record, { compensate: record })
      await flow.waitFor(settee.workflowEvent(name))
      await flow.step(step, () => Promise.reject(settee.refuse('declined')))
    }),
  )
  const site = await openSite(
    t,
    all.map((one) => settee.orchestrate(one)),
  )
  for (const [index, id] of ids.entries())
    await settee.workflows(site.context()).start(pick(all, index), pick(steps, index), { id })
  await assertKeys(keys, ids.length)
  await site.restart()
  for (const [index, id] of ids.entries()) {
    const { name } = pick(all, index)
    await site.run('workflow signal', name, id, name)
    await until(async () => (await site.run('workflow show', name, id))['status'] === 'compensated')
    const { text } = await site.run('workflow value', name, id, `step:${pick(steps, index)}#1`)
    assert.ok(keys.includes(`${keys[Number(text) - 1]}!undo`))
  }
  await assertKeys(keys, 2 * ids.length)
  await site.assertLabels('workflow', definitionNames)
})

test('sagas, their ids, steps and events', async (t) => {
  const keys: string[] = []
  const record = (_: unknown, step: { idempotencyKey: string }) => keys.push(step.idempotencyKey)
  const all = definitionNames.map((name, index) =>
    settee
      .defineSaga(name)
      .step(pick(definitionNames, index + 1), { run: record, compensate: record })
      .waitFor('wait', settee.sagaEvent(name))
      .step('last', { kind: 'pivot', run: () => Promise.reject(settee.refuse('declined')) }),
  )
  const site = await openSite(
    t,
    all.map((one) => settee.orchestrate(one)),
  )
  for (const [index, id] of ids.entries())
    await settee.sagas(site.context()).start(pick(all, index), undefined, { id })
  await assertKeys(keys, ids.length)
  await site.restart()
  for (const [index, id] of ids.entries()) {
    const name = pick(definitionNames, index)
    await site.run('saga signal', name, id, name)
    await until(async () => (await site.run('saga show', name, id))['status'] === 'compensated')
  }
  await assertKeys(keys, 2 * ids.length)
  for (const key of keys.slice(0, ids.length)) assert.ok(keys.includes(`${key}!undo`))
  await site.assertLabels('saga', definitionNames)
})

test('settings', async (t) => {
  // In KEY=VALUE, the first = ends the key.
  const names = await generate(printable, /^[^=]+$/)
  const setting = { type: 'string', default: '', summary: 'A text.' } as const
  const declared = settee.defineSettings(
    'shop',
    Object.fromEntries(names.map((name) => [name, setting])),
  )
  const site = await openSite(t, [declared])
  await site.run('config set', 'shop', ...names.map((name) => `shop.${name}=<${name}>`))
  await site.restart()
  for (const name of names) assert.equal(settingsOf(site.context(), declared)[name], `<${name}>`)
})

test('services', async (t) => {
  const names = await generate(signs)
  const contracts = names.map((name) =>
    settee.defineContract(name, { ask: settee.method<void, string>() }),
  )
  const site = await openSite(
    t,
    contracts.map((one, index) => settee.serve(one, { ask: () => names[index]! })),
  )
  await site.restart()
  for (const [index, name] of names.entries()) {
    assert.equal(await settee.client(site.context(), contracts[index]!).ask(), name)
    const dataId = `${name}:1.0@DEFAULT`
    assert.equal((await site.run('registry show', dataId))['dataId'], dataId)
  }
})
