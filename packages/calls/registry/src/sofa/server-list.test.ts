import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { startControlPlane } from '@settee/test-support/control-plane'
import { registry } from '../module.ts'
import { sofaRegistry } from './module.ts'
import { listNodeAddresses } from './server-list.ts'

async function start(t: TestContext, ...argv: string[]) {
  const app = await startControlPlane(t, [registry, sofaRegistry], { argv })
  const addressOf = (name: string) => app.listeners.find((one) => one.name === name)?.address
  const get = (path: string, method = 'GET') =>
    ask(`http://${addressOf('sofa-registry')}`, path, { method })
  return { addressOf, get }
}

function listenersAt(address: string, names = ['registry', 'sofa-registry']) {
  return names.map((name) => ({ name, address, protocol: '', connectionCount: 0 }))
}

test('the port is off by default, and lists the Bolt address when it is on', async (t) => {
  assert.equal((await start(t)).addressOf('sofa-registry'), undefined)
  const { addressOf, get } = await start(t, '--sofa-registry.enabled')
  assert.equal((await get('/api/servers/query?env=null')).text, addressOf('registry'))
  assert.equal(
    (await get('/api/servers/queryWithWeight')).text,
    `${addressOf('registry')}?weight=0`,
  )
  assert.deepEqual((await get('/health/check')).json(), { success: true })
  assert.deepEqual(
    [(await get('/')).status, (await get('/health/check', 'POST')).status],
    [404, 405],
  )
})

test('advertised addresses replace the list, and those that the client cannot parse are refused', async (t) => {
  const advertise = (text: string) =>
    start(t, '--sofa-registry.enabled', `--sofa-registry.advertise=${text}`)
  const { get } = await advertise('a.example:1, 10.0.0.7:2')
  assert.equal((await get('/api/servers/query')).text, 'a.example:1;10.0.0.7:2')
  for (const text of ['a.example', '[::1]:1', 'a:0']) {
    await assert.rejects(advertise(text), /--sofa-registry.advertise has/)
  }
})

test('the list has the nodes that the client can reach and that serve its protocol', () => {
  const peerAt = (ip: string, bolt: string) => ({
    address: `${ip}:7092`,
    listeners: listenersAt(bolt),
    isReachable: true,
  })
  const peers = [
    peerAt('10.0.0.2', '0.0.0.0:9602'),
    peerAt('10.0.0.3', '10.1.0.3:9603'),
    peerAt('10.0.0.4', '127.0.0.1:9604'),
    peerAt('[fd00::5]', '[::]:9605'),
    { ...peerAt('10.0.0.6', '0.0.0.0:9606'), isReachable: false },
    { ...peerAt('10.0.0.7', ''), listeners: listenersAt('0.0.0.0:9607', ['registry']) },
    peerAt('127.0.0.1', '127.0.0.1:9608'),
  ]
  const list = (own: string, localIp: string) => listNodeAddresses(listenersAt(own), peers, localIp)
  const others = ['10.0.0.2:9602', '10.1.0.3:9603']
  assert.deepEqual(list('[::]:9601', '10.0.0.1'), ['10.0.0.1:9601', ...others])
  assert.deepEqual(list('127.0.0.1:9601', '10.0.0.1'), others)
  assert.deepEqual(list('0.0.0.0:9601', '127.0.0.1'), [
    '127.0.0.1:9601',
    ...others,
    '127.0.0.1:9608',
  ])
})
