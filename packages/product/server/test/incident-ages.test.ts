import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, defineModule, http } from '@settee/boot'
import { config, documentsOf } from '@settee/config/internal/module'
import { createManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { incidentAges } from '../src/incident-ages.ts'
import { Site } from './actions/row.ts'

test('an incident keeps its age across restarts until it has ended', async (t) => {
  const clock = createManualClock()
  const dataDir = createTemporaryFolder(t)
  /** The start of each open incident, which the module forgets at a restart. */
  const open = new Map<string, number>()
  const watcher = defineModule({
    name: 'watcher',
    summary: '',
    create: () => ({
      incidents: () =>
        Array.from(open, ([id, since]) => ({
          id,
          kind: 'stuck',
          message: id,
          values: {},
          since,
          page: '/',
        })),
    }),
  })
  const app = createApp({ name: 'settee', dataDir }).use([
    config,
    incidentAges,
    watcher,
    http({ port: 0 }),
  ])
  let site = new Site(await startControlPlane(t, app, { clock }))
  const readStarts = async () =>
    Object.fromEntries((await site.call('system.incidents')).map((one) => [one.id, one.since]))
  async function restart(): Promise<void> {
    await site.plane.stop()
    open.clear()
    clock.advance(60_000)
    site = new Site(await startControlPlane(t, app, { clock }))
  }

  const began = clock.now()
  for (const id of ['early', 'late', 'gone']) open.set(id, began)
  await until(() => documentsOf(site.plane.context).own.read('incident-starts'), {
    onPoll: () => clock.advance(100),
  })
  await restart()
  await restart()
  open.set('early', clock.now())
  assert.deepEqual(await readStarts(), { early: began })

  clock.advance(60_000)
  open.set('late', clock.now())
  open.delete('early')
  assert.deepEqual(await readStarts(), { late: began })

  clock.advance(10 * 60_000)
  for (const id of ['early', 'gone']) open.set(id, clock.now())
  assert.deepEqual(await readStarts(), { late: began, early: clock.now(), gone: clock.now() })
})
