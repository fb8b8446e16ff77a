/** Changes the configuration of two real sidecars through a real control plane. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { documentTo, keepCalling, startMesh } from './support/sidecars.ts'

test('a good document arrives without a failed call, and a bad or harmful one does not stay', async (t) => {
  const mesh = await startMesh(t)
  const [old, next] = [await mesh.serve('old'), await mesh.serve('new')]
  const dead = await mesh.serve((request) => request.socket.destroy())
  mesh.write('sidecar.yaml', documentTo(old))
  const sidecars = await Promise.all(
    ['a', 'b'].map((one) => mesh.startSidecar(one, 'sidecar.yaml')),
  )
  const answers = () => Promise.all(sidecars.map((one) => one.get()))

  const stopCalling = keepCalling(sidecars)
  await mesh.publish('set', documentTo(next))
  await until(async () => (await answers()).join() === 'new,new')
  const refusals = [
    ['listeners: [', /mesh\.document:1:/],
    [documentTo(old, '    timeuotMs: 1'), /mesh\.document:7:5.*timeoutMs/],
    [documentTo(old, '    filters: [a.ts]'), /no --document-dir/],
  ] as const
  for (const [text, reason] of refusals) await assert.rejects(mesh.publish('set', text), reason)
  assert.deepEqual(await stopCalling(), ['new', 'old'])

  const stopHarmedCalls = keepCalling(sidecars)
  await mesh.publish('rollout', documentTo(dead), { steps: '50,100' })
  await until(async () => (await mesh.rollout()).state === 'takenBack')
  assert.match((await mesh.rollout()).reason, /^errors rose/)
  await stopHarmedCalls()
  await until(async () => (await answers()).join() === 'new,new')

  const stopLastCalls = keepCalling(sidecars)
  await mesh.publish('rollout', documentTo(old, `  more: {address: ${dead}, to: shop}`))
  await until(async () => (await mesh.rollout()).state === 'takenBack')
  assert.match((await mesh.rollout()).reason, /"more" cannot listen on/)
  assert.deepEqual(await stopLastCalls(), ['new'])
  await until(
    async () =>
      (await mesh.sidecars()).filter(({ report }) => report!.requestCount > 0).length === 2,
  )
})
