/** A sidecar with worker threads and a real control plane. */
import assert from 'node:assert/strict'
import { get } from 'node:http'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { documentTo, keepCalling, startMesh } from './support/sidecars.ts'

/** Each call has its own connection, so that two calls reach both threads. */
async function callBoth(address: string | undefined): Promise<string> {
  const call = () =>
    new Promise((resolve, reject) => {
      const options = { agent: false }
      get(`http://${address}`, options, (one) => resolve(one.resume().statusCode)).on(
        'error',
        reject,
      )
    })
  return [await call(), await call()].join()
}

test('all threads follow the registry and the rules in the settings', async (t) => {
  const mesh = await startMesh(t)
  const port = await mesh.serve('in stock')
  const document = {
    listeners: { web: { address: 0, to: 'found' }, in: { address: 0, to: 'application' } },
    upstreams: { found: { from: 'registry', service: 'stock' }, application: port },
    application: { address: port, inbound: 'in', services: [{ name: 'stock', protocol: 'http' }] },
  }
  mesh.write('sidecar.json', JSON.stringify(document))
  const { address } = await mesh.startSidecar('a', 'sidecar.json', '--workers=2')
  await until(async () => (await callBoth(address)) === '200,200')
  const setRules = (rules: object[]) =>
    mesh.call('config/applications/shop/set', { values: { 'guard.flow': JSON.stringify(rules) } })
  await setRules([{ resource: 'web/default', count: 0 }])
  await until(async () => (await callBoth(address)) === '429,429')
  await setRules([])
  await until(async () => (await callBoth(address)) === '200,200')
})

test('the health gate of a rollout sees the failures in the threads', async (t) => {
  const mesh = await startMesh(t)
  const dead = await mesh.serve((request) => request.socket.destroy())
  mesh.write('sidecar.yaml', documentTo(await mesh.serve('old')))
  const sidecars = await Promise.all(
    ['a', 'b'].map((one) => mesh.startSidecar(one, 'sidecar.yaml', '--workers=2')),
  )
  const stopCalling = keepCalling(sidecars)
  await mesh.publish('rollout', documentTo(dead), { steps: '50,100' })
  await until(async () => (await mesh.rollout()).state === 'takenBack')
  assert.match((await mesh.rollout()).reason, /^errors rose/)
  await stopCalling()
  for (const { child, ended } of sidecars) {
    child.kill('SIGTERM')
    assert.equal((await ended).code, 0)
  }
})
