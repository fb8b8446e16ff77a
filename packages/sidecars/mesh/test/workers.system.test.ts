import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { beginCalls } from './support/upgrade-traffic.ts'
import { ask, patience, setUpWorkers } from './support/workers.ts'

test('threads serve as one sidecar, and upgrades change their number under traffic', async (t) => {
  const { dir, traffic, configure, start, readExported } = await setUpWorkers(t)
  let sidecar = await start()
  const clients = await traffic.open(12)
  const ended: (typeof sidecar)[] = []
  const upgradeTo = async (count: number, ...flags: string[]): Promise<void> => {
    const stopCalling = traffic.keepCalling()
    const release = await traffic.hold(clients.slice(0, 6))
    const finishCalls = beginCalls(clients.slice(6))
    const old = sidecar
    sidecar = await start(`--workers=${count}`, ...flags)
    await Promise.all([release(), finishCalls()])
    assert.equal(await old.exitCode, 0, old.output)
    ended.push(old)
    await stopCalling()
    await Promise.all(clients.map((client) => client.call()))
  }
  const repeat = async (path: string, count: number) => {
    const answers = []
    while (answers.length < count) answers.push(await ask(sidecar.address, path))
    return answers
  }

  await upgradeTo(2)
  const rule = { resource: 'b', paramKey: 'method', count: 4, durationInSec: 3600 }
  await upgradeTo(3, `--guard.param-flow=${JSON.stringify([rule])}`)

  const threads = (await repeat('/thread', 3)).map(({ body }) => /thread \d+/.exec(body)![0])
  assert.equal(new Set(threads).size, 3)
  await until(() => threads.every((one) => sidecar.output.includes(`a line of ${one}`)))
  const statusesOf = async (path: string, count: number) =>
    (await repeat(path, count)).map(({ status }) => status)
  assert.deepEqual(await statusesOf('/b', 7), [200, 200, 200, 200, 429, 429, 429])

  await until(async () => (await sidecar.status()).connectionCounts.http1 === 4)
  const { routes, connectionCounts } = await sidecar.status()
  assert.deepEqual(connectionCounts, { bolt: 4, dubbo: 4, http1: 4 })
  assert.partialDeepStrictEqual(routes[1], { name: 'b', requestCount: 7, failureCount: 3 })
  const { body: metrics } = await ask(sidecar.monitor, '/metrics')
  assert.match(metrics, /^settee_mesh_request_seconds_count\{route="b"\} 7$/m)
  assert.match(metrics, /^settee_mesh_failures_total\{.*_LIMITED.*\} 3$/m)
  assert.match(metrics, /^settee_mesh_connections 12$/m)

  const reload = (changes: Record<string, unknown>, expected: string) => {
    configure(changes)
    sidecar.child.kill('SIGHUP')
    return until(() => sidecar.output.includes(expected), patience)
  }
  const badThread = Number(threads[1]!.slice('thread '.length))
  await reload({ badThread, rules: {} }, 'not in this thread')
  await reload({ limits: { maxConnections: 2 } }, 'each of the 3 workers needs at least 1')
  assert.deepEqual(await statusesOf('/a', 3), [429, 429, 429])
  await reload({ rules: {} }, 'mesh.json is in force')
  assert.deepEqual(await statusesOf('/a', 3), [200, 200, 200])

  await upgradeTo(1)
  const errorTypes = readExported().match(/error\.type.{0,40}?SETTEE_MESH_FILTER_REFUSED/gs)
  assert.equal(errorTypes?.length, 3, 'exported spans')
  const lines = readFileSync(join(dir, 'access.log'), 'utf8').split('\n').slice(0, -1)
  for (const line of lines) assert.match(line, /^\{"route":("\w+"|null),"status":(\d+|null)\}$/)
  for (const output of [lines.join('\n'), ended.map((one) => one.output).join('')])
    assert.equal(output.match(/\{"route":"[ab]","status":\d+\}/g)?.length, 7 + 3 + 3)
  const { history } = (await sidecar.status()).upgrade
  assert.deepEqual(
    history.map(({ outcome, movedCount }) => [outcome, movedCount >= clients.length]),
    [1, 2, 3].map(() => ['moved', true]),
  )
})

test('a stop lets the running calls of all threads finish', async (t) => {
  const { dir, traffic, start } = await setUpWorkers(t)
  const sidecar = await start('--workers=2')
  const release = await traffic.hold(await traffic.open(6))
  const countLines = () => sidecar.output.split('{"route":').length - 1
  sidecar.child.kill('SIGTERM')
  await until(() => ask(sidecar.monitor, '/health').then(() => false, Boolean))
  await release()
  traffic[Symbol.dispose]()
  assert.equal(await sidecar.exitCode, 0, sidecar.output)
  assert.ok(countLines() >= 6, sidecar.output)
  assert.equal(readFileSync(join(dir, 'access.log'), 'utf8').split('\n').length - 1, countLines())
})
