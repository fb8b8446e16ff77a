// Needs its own process: it changes PATH.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { until } from '@settee/test-support/until'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { auditPoints } from '../src/points-audit.ts'
import { checkPython } from '../src/python-points.ts'

const script = join(import.meta.dirname, '..', 'python', 'points.py')
const routes = { do: 'reserve', confirm: 'confirm', cancel: 'cancel' }

test('the Python service does each phase once, and its audit finds wrong points', async () => {
  await checkPython()
  await using resources = new AsyncDisposableStack()
  const folder = createTemporaryFolder(resources)
  const [path, port] = [join(folder, 'points.sqlite'), await freePort()]
  const env = { ...process.env, APP_PORT: String(port) }
  const python = spawn('python3', [script, path], { env, stdio: 'inherit' })
  resources.defer(async () => {
    if (python.kill()) await once(python, 'exit')
  })
  const url = `http://127.0.0.1:${port}`
  await until(() =>
    fetch(`${url}/pid`).then(
      ({ ok }) => ok,
      () => false,
    ),
  )
  const send = async (orderId: string, ...phases: (keyof typeof routes)[]): Promise<number[]> => {
    const statuses: number[] = []
    for (const phase of phases) {
      const response = await fetch(`${url}/points/${routes[phase]}`, {
        method: 'POST',
        headers: { 'barrier-id': orderId, 'barrier-label': 'award', 'barrier-phase': phase },
        body: JSON.stringify({ orderId, userId: 'ada', amount: 125 }),
      })
      await response.text()
      statuses.push(response.status)
    }
    return statuses
  }
  const findFailures = async (...orderIds: string[]): Promise<string[]> => {
    const orders = orderIds.map((id) => ({ order_id: id, user_id: 'ada', amount: 125 }))
    const { checks } = await auditPoints({ query: async () => orders }, path)
    return checks.filter(([, , holds]) => !holds).map(([, value]) => value)
  }

  assert.deepEqual(await send('paid', 'do', 'do', 'confirm', 'confirm'), [200, 200, 200, 200])
  assert.deepEqual(await send('unpaid', 'do', 'cancel', 'cancel', 'confirm'), [200, 200, 200, 500])
  assert.deepEqual(await send('late', 'cancel', 'do'), [200, 500])
  assert.deepEqual(await findFailures('paid'), [])

  assert.deepEqual(await findFailures(), [
    '1, paid has 12 points instead of 0, ada has 12 points instead of 0',
  ])
  await send('open', 'do')
  assert.deepEqual(await findFailures('paid', 'open'), [
    '1, open has 0 points instead of 12, ada has 12 points instead of 24',
    '12 (1 reservations open, 1 cancelled)',
  ])
})

test('a missing python3 is reported with what to do', async (t) => {
  const { PATH } = process.env
  t.after(() => (process.env['PATH'] = PATH))
  process.env['PATH'] = import.meta.dirname
  await assert.rejects(checkPython(), /needs "python3" on the PATH; install Python 3/)
})
