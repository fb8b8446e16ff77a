/** Overlapping instances with an embedded control plane, under failures and mistakes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { onCleanUp } from '@settee/test-support/owner'
import { startRelay } from '@settee/test-support/relay'
import { createDatabase } from './support/embedded-move.ts'
import { Deployment, writes } from './support/overlapping-instances.ts'

test('a frozen instance is replaced, stays displaced, and returns after a kill', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t))
  const first = await deployment.launch({ HOLDS: 'yes' }).started()
  for (const action of ['message', 'job', 'workflow'] as const) await first.call(action, 'held')
  await deployment.expect('began message held', 'began job held', 'began charge held')
  first.process.child.kill('SIGSTOP')
  const second = await deployment.launch().started()
  first.process.child.kill('SIGCONT')
  await deployment.checkDisplaced(first)
  await deployment.expect('did message held', 'did job held', 'did ship held')
  await first.call('release')
  await deployment.checkWorks(second, 'second')
  await second.process.kill('SIGKILL')
  await deployment.checkWorks(first, 'back')
})

test('of three that start at once, one works, also after a restart of the database', async (t) => {
  const database = await startPostgres()
  onCleanUp(t, () => database.stop())
  const deployment = new Deployment(t, database.url)
  const instances = await Promise.all([1, 2, 3].map(() => deployment.launch().started()))
  const readiness = await Promise.all(instances.map((one) => one.isReady()))
  assert.equal(readiness.filter(Boolean).length, 1)
  const last = instances[readiness.indexOf(true)]!
  await database.killAndRestart()
  await deployment.checkWorks(last, 'restarted')
  for (const one of instances.filter((other) => other !== last)) {
    await deployment.checkDisplaced(one)
    await one.process.kill('SIGTERM')
    assert.equal((await one.process.ended).code, 0)
    assert.doesNotMatch(one.process.stderr, /had not stopped/)
  }
  assert.doesNotMatch(last.process.stderr, /hands over/)
})

test('work that does not end is handed back, and an instance that stays is reported', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t), { 'takeover-limit': '1s' })
  const first = await deployment.launch({ HOLDS: 'yes' }).started()
  for (const action of ['message', 'job', 'workflow'] as const) await first.call(action, 'held')
  const second = await deployment.launch({}, { 'takeover-limit': '30s' }).started()
  await deployment.expect('did message held', 'did job held', 'did ship held')
  await first.process.waitFor(/replaced long ago/, 'stderr')
  await deployment.until(async () => {
    const response = await fetch(`${second.url}/api/v1/system/incidents`)
    return ((await response.json()) as { kind: string }[]).some(
      (one) => one.kind === 'idleInstance',
    )
  })
})

test('an instance that has not agreed to a takeover is left alone', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t))
  const first = await deployment.launch({}, { instances: 'one' }).started()
  assert.match((await deployment.launch().process.ended).stderr, /cannot hand over/)
  await deployment.checkWorks(first, 'undisturbed')
})

test('a replica that cannot reach the leader does not start', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t), { instances: 'replicas' })
  const { address } = await startRelay(t, () => undefined)
  await deployment.launch({}, { 'cluster.advertise': address }).started()
  const { code, stderr } = await deployment.launch().process.ended
  assert.equal(code, 1)
  assert.match(stderr, /replicas must reach each other.* --embedded\.cluster\.advertise/)
})

test('partitions move to the new instance, and back', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t), { partitions: '3' })
  const first = await deployment.launch().started()
  await first.process.waitFor(/leads partition 2/, 'stderr')
  await deployment.checkWorks(first, 'first')
  const second = await deployment.launch().started()
  await deployment.checkDisplaced(first)
  for (const id of 'abcd') await deployment.checkWorks(second, id)
  await second.process.kill('SIGTERM')
  for (const id of 'efgh') await deployment.checkWorks(first, id)
})

test('under load, exactly the accepted calls take effect', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t))
  const first = await deployment.launch().started()
  const second = deployment.launch()
  const lineOf = {
    message: 'message ',
    job: 'job ',
    workflow: 'ship ',
    transaction: 'message paid-',
  }
  const [accepted, refused]: [string[], string[]] = [[], []]
  let refusedAtMs = Infinity
  const callers = [...writes, ...writes].map(async (action, caller) => {
    for (let count = 0; ; count++) {
      const id = `${caller}-${count}`
      const answer = await first.call(action, id)
      const list = answer === 'ok' ? accepted : refused
      list.push(`did ${lineOf[action]}${id}`)
      if (answer === 'ok') continue
      refusedAtMs = Math.min(refusedAtMs, performance.now())
      return assert.match(answer, /^retry \w+_(UNREACHABLE|BEGIN_FAILED)$/)
    }
  })
  await Promise.all([...callers, second.started()])
  t.diagnostic(`${accepted.length} calls; gap of ${Math.round(performance.now() - refusedAtMs)} ms`)
  await deployment.expect(...accepted)
  await deployment.checkWorks(second, 'last')
  assert.deepEqual(
    deployment.lines.filter((line) => refused.includes(line)),
    [],
  )
})
