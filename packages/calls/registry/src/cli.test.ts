/** The output of `settee registry`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cli } from './cli.ts'

test('registry show lists the zone, weight and tag of each provider', () => {
  const provider = { application: 'stock', zone: 'east', registeredAt: 0, isKept: false }
  const endpoints = [
    { ...provider, address: 'a:1', attributes: { weight: '30', 'dubbo.tag': 'canary' } },
    { ...provider, address: 'b:1', attributes: { _WEIGHT: '70', v: '2' } },
  ]
  const scope = { namespace: 'default', group: 'y', namesakes: [], silentNodes: [] }
  const service = { dataId: 'x', ...scope, version: 1, changedAt: 0, endpoints, subscribers: [] }
  const { render } = cli.methods!.service as { render: (service: unknown) => string }
  assert.match(render(service), /a:1 +stock +east +30 +canary .*\n *b:1 +stock +east +70 /)
  assert.match(render(service), /Metadata of b:1: v="2"$/m)
})

test('registry add-instance refuses a second --metadata, which would replace the first', async () => {
  const { run } = cli.methods!.addInstance as {
    run: (context: object, send: unknown) => Promise<void>
  }
  await assert.rejects(run({ argv: ['--metadata', 'a=1', '--metadata=b=2'] }, assert.fail), /twice/)
})

test('registry instances names the service of each failed check', () => {
  const { render } = cli.methods!.instances as { render: (instances: unknown) => string }
  const scope = { dataId: 'x', namespace: 'default', group: 'DEFAULT_GROUP' }
  const instance = { ...scope, address: 'a:1', check: 'tcp', checkPath: '', since: 0 }
  assert.match(render([{ ...instance, lastError: 'refused' }]), /Last error of x at a:1: refused/)
})
