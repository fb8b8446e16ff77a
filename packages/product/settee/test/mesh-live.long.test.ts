/** Documents through upgrades, restarts and outages, and what operators see of them. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { runSettee } from './process.ts'
import { documentTo, keepCalling, startMesh } from './support/sidecars.ts'

test('a successor keeps the document and the place of its predecessor in a rollout', async (t) => {
  const mesh = await startMesh(t)
  let slowResponse: ServerResponse | undefined
  const old = await mesh.serve('old')
  const next = await mesh.serve(({ url }, out) =>
    url === '/slow' ? (slowResponse = out) : out.end('new'),
  )
  mesh.write('sidecar.yaml', documentTo(old))
  const start = (folder: string) => mesh.startSidecar(folder, 'sidecar.yaml')
  const sidecars = [await start('a'), await start('b')]
  const plan = { steps: '50,100', manual: true, holdMs: 0, maxLatencyRise: 1e6 }
  await mesh.publish('rollout', documentTo(next), plan)
  const index = await until(async () => {
    const answers = await Promise.all(sidecars.map((one) => one.get()))
    return answers.includes('new') ? { member: answers.indexOf('new') } : undefined
  })
  const [member, other] = [sidecars[index.member]!, sidecars[1 - index.member]!]
  const slow = member.get('/slow')
  await until(() => slowResponse)
  const [stopMember, stopOther] = [keepCalling([member]), keepCalling([other])]

  await start('ab'[index.member]!)
  const draining = await until(async () =>
    (await mesh.sidecars()).find(({ state }) => state === 'draining'),
  )
  await until(async () =>
    (await mesh.sidecars()).some(
      ({ id, report }) => id === draining.id && report!.generation === 2,
    ),
  )
  slowResponse!.end('finished')
  assert.equal(await slow, 'finished')
  assert.equal((await member.ended).code, 0)
  const successor = await start('ab'[index.member]!)
  await until(async () => (await mesh.sidecars()).some(({ report }) => report!.generation === 3))
  await until(async () => /healthy/.test((await mesh.rollout()).reason))

  await mesh.plane.stop()
  await mesh.startSidecar(
    'ab'[index.member]!,
    'sidecar.yaml',
    '--config.copy-dir=none',
    '--config.required',
  )
  assert.equal((await successor.ended).code, 0)
  assert.equal(await member.get(), 'new')
  assert.deepEqual([await stopMember(), await stopOther()], [['new'], ['old']])
})

test('a sidecar without a file waits for settee apply, and restarts from its cache', async (t) => {
  const mesh = await startMesh(t)
  const [port, taken] = [await mesh.serve('new'), await mesh.serve('taken')]
  const settee = (line: string) =>
    runSettee([...line.split(' '), `--url=${mesh.url}`], { cwd: mesh.dir })
  const first = await mesh.startSidecar('a')
  await until(async () => (await mesh.sidecars())[0])
  assert.match(
    (await settee('mesh list')).stdout,
    /shop +\w{12} .* serving +none[^]*no configuration/,
  )
  mkdirSync(join(mesh.dir, 'live/settings'), { recursive: true })
  mesh.write(
    'live/settings/shop.yaml',
    `mesh.document:\n${documentTo(port).replaceAll(/^/gm, '  ')}`,
  )
  assert.equal((await settee('apply live --by=ada --yes')).stderr, '')
  await until(async () => (await mesh.sidecars())[0]!.report!.listeners.length === 1)
  assert.match(
    (await settee('mesh show shop')).stdout,
    /version 1, since[^]*Routes:[^]*web[^]*healthy/,
  )
  assert.match((await settee('mesh show shpo')).stderr, /no connected sidecar .* "shpo"/)
  await assert.rejects(mesh.publish('set', null), /would close all ports/)
  await mesh.publish('rollout', documentTo(taken), { shareOf: 'users' })
  await until(async () => /--share-of instances/.test((await mesh.rollout()).reason))
  first.child.kill()
  await first.ended

  const unusable = documentTo(port, `  more: {address: ${taken}, to: shop}`)
  assert.match(JSON.stringify(await mesh.publish('set', unusable)), /has not been checked/)
  const second = await mesh.startSidecar('a')
  assert.equal(await second.get(), 'new')
  const incident = await until(async () => (await mesh.incidents())[0])
  assert.match(incident.message, /refused the published configuration: "more" cannot listen/)
  await mesh.call('config/documents/shop/revert', { to: 1 })
  await until(async () => (await mesh.incidents()).length === 0)
  assert.match((await settee('mesh show shop')).stdout, /refused +version 3 at/)
  second.child.kill()
  await second.ended

  await mesh.plane.stop()
  assert.equal(await (await mesh.startSidecar('a')).get(), 'new')
})

test('a refused file and a failed upgrade are incidents, and unsetting returns to the file', async (t) => {
  const mesh = await startMesh(t)
  const [old, next] = [await mesh.serve('old'), await mesh.serve('new')]
  mesh.write('sidecar.yaml', documentTo(old))
  const sidecar = await mesh.startSidecar('a', 'sidecar.yaml')
  const kinds = async () => (await mesh.incidents()).map(({ kind }) => kind).join()
  await mesh.publish('set', documentTo(next))
  assert.equal(await sidecar.get(), 'new')
  await mesh.publish('set', null)
  assert.equal(await sidecar.get(), 'old')

  mesh.write('sidecar.yaml', 'listeners: 1')
  await until(async () => (await kinds()) === 'refusedFile')
  mesh.write('sidecar.yaml', documentTo(next))
  await until(async () => (await kinds()) === '')
  mesh.write('taken.yaml', documentTo(old, `  more: {address: ${next}, to: shop}`))
  assert.deepEqual(await once(mesh.spawn('a', 'taken.yaml').child, 'exit'), [1, null])
  await until(async () => (await kinds()) === 'upgradeFailed')
  await mesh.startSidecar('a', 'sidecar.yaml')
  await until(async () => (await kinds()) === '')
  assert.equal(await sidecar.get(), 'new')
})
