import assert from 'node:assert/strict'
import { test } from 'node:test'
import { config } from '@settee/config/internal/module'
import { staticInstancesOf } from '@settee/registry/module'
import { createServiceName } from '@settee/registry/internal/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { nacos } from './nacos-naming.ts'
import { registry } from './registry-drains.ts'

test('concurrent persistent registrations are all stored, and only changes are logged', async (t) => {
  const argv = ['--registry.warm-up=0', '--nacos.enabled']
  const plane = await startControlPlane(t, [config, registry, nacos], { argv })
  const { addressOf } = plane
  // The health checks connect to the control plane's own ports.
  const [first, second] = ['nacos', 'registry'].map((name) => addressOf(name).split(':')[1]!)
  const send = async (method: string, port: string, more = '') => {
    const query = `serviceName=pay&ip=127.0.0.1&port=${port}&ephemeral=false${more}`
    const url = `http://${addressOf('nacos')}/nacos/v1/ns/instance?${query}`
    return (await fetch(url, { method })).text()
  }
  const stored = () => staticInstancesOf(plane.context).list(createServiceName('pay'))
  assert.match(await send('PUT', first!), /has no persistent instance/)
  const answers = await Promise.all([first!, second!, first!].map((port) => send('POST', port)))
  assert.deepEqual(answers, ['ok', 'ok', 'ok'])
  assert.deepEqual(
    stored().map(({ check }) => check),
    ['tcp', 'tcp'],
  )
  assert.match(await send('PUT', first!, `&metadata=a=${'x'.repeat(5000)}`), /over 4096/)
  await send('PUT', first!, '&metadata=v=2')
  await send('PUT', first!, '&enabled=false')
  assert.equal(stored().find(({ weight }) => weight === 0)!.metadata['v'], '2')
  await send('DELETE', second!)
  assert.partialDeepStrictEqual(stored(), [{ address: `127.0.0.1:${first}`, weight: 0 }])
  assert.equal(stored().length, 1)
  const methods = plane.context.changes.list(10).map(({ method }) => method)
  assert.deepEqual(methods, ['deregister', 'update', 'update', 'update', 'register', 'register'])
})
