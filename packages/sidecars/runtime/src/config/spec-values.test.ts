import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { parseDataFile } from '@settee/kit'
import { consume, producer, topic } from '@settee/mq'
import { until } from '@settee/test-support/until'
import { readGroup } from '../../test/support/pubsub.ts'
import { startEnvironment } from '../../test/support/runtime.ts'
import { readSagaSpecs } from '../sagas/resource.ts'
import type { Resource } from './model.ts'
import { resolveSpec } from './spec-values.ts'

function resourceOf(kind: string, apiVersion: string, yaml: string): Resource {
  const spec = resolveSpec(parseDataFile(yaml, 'a.yaml').fields) as Resource['spec']
  return { kind, apiVersion, name: 'a', path: 'a.yaml', spec }
}

test('the consumerID 1.10 keeps its text, unless its position is stored under 1.1', async (t) => {
  const { startRuntime, startHttpApp, startApp, url } = await startEnvironment(t)
  const group = '1%2E1'
  const earlier = await startApp(
    createApp({ name: 'shop' }).use(consume(topic('old'), () => {}, { group })),
  )
  await producer(earlier.context).send(topic('old'), 'handled')
  await until(async () => (await readGroup(url, 'old', group))?.lag === 0)
  await earlier.stop()
  const received: unknown[] = []
  const { address } = await startHttpApp(({ body }) => {
    received.push(JSON.parse(body.toString()).data)
    return {}
  })
  const resources = ['old', 'new'].map((name) =>
    resourceOf(
      'Subscription',
      'dapr.io/v2alpha1',
      `pubsubname: pubsub\ntopic: ${name}\nroute: /a\nmetadata: { consumerID: 1.10 }`,
    ),
  )
  const { runtime } = await startRuntime('shop', { app: address, resources })
  for (const name of ['old', 'new']) await producer(runtime.ctx).send(topic(name), name)
  await until(() => received.includes('old') && received.includes('new'))
  assert.equal(received.length, 2)
  assert.equal(await readGroup(url, 'old', '1%2E10'), undefined)
  assert.ok(await readGroup(url, 'new', '1%2E10'))
})

test('the saga version 1.10 keeps its text, and the sagas that are open under 1.1 finish', () => {
  const steps = 'steps: [{ name: 1, route: /a }]'
  const versionsOf = (yaml: string) =>
    readSagaSpecs([resourceOf('Saga', 'settee/v1', yaml)])[0]!.versions.map((one) => one.version)
  assert.deepEqual(versionsOf(`version: 2\n${steps}`), ['2'])
  assert.deepEqual(versionsOf(`version: 1.10\n${steps}`), ['1.10', '1.1'])
  const both = `version: 1.10\n${steps}\nformerVersions: [{ version: 1.1, ${steps} }]`
  assert.deepEqual(versionsOf(both), ['1.10', '1.1'])
})
