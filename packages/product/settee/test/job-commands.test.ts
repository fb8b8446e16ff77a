/** The `settee job` commands as real processes. The control plane runs in the test process. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Change } from '@settee/boot'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createApp, schedule } from '../src/index.ts'
import { startSettee } from './process.ts'

const plane = await startControlPlane(createFileOwner(), createControlPlane())
const url = `--url=${plane.url}`

const start = (line: string) =>
  startSettee([...line.split(' '), url], { stdio: 'pipe', env: { TZ: 'UTC', SETTEE_ZONE: 'here' } })
const run = (line: string) => start(line).ended.then(({ stdout, stderr }) => stdout + stderr)
const read = async (path: string) =>
  JSON.parse(await (await fetch(`${plane.url}/api/v1/${path}`)).text())

test('a job and its calendar come from files; an edit takes no zone from the machine, and records no payload', async (t) => {
  const dir = createTemporaryFolder(t)
  const files = {
    calendars: { except: ['sat', 'sun'] },
    jobs: { app: 'bank', cron: '0 2 * * *', calendar: 'bank', payload: '"secret"' },
  }
  for (const [kind, values] of Object.entries(files)) {
    mkdirSync(join(dir, kind))
    writeFileSync(join(dir, kind, 'bank.json'), JSON.stringify(values))
  }
  assert.match(await run(`apply ${dir} --yes --by=ada`), /\+ except = sat, sun.*\+ cron = 0 2/s)
  const edited = await run('job edit bank --time-zone Asia/Shanghai --payload "secrets" --by=ada')
  assert.match(edited, /Mon \S+ 02:00:00 +\S+ 18:00:00/)
  assert.doesNotMatch(edited, /Sat|\+ zone/)
  const changes = await run('changes --json')
  assert.match(changes, /9 characters/)
  assert.doesNotMatch(changes, /secret/)
  assert.match(await run('job retry bank 26 --by=ada'), /--firing/)
})

test('a log is followed through the attempts of a run, to its end', async (t) => {
  const seen = Promise.withResolvers<unknown>()
  const settle = schedule('settle', { backoff: { minMs: 1 } }, async ({ log, attempt }) => {
    log(`try ${attempt}`)
    await seen.promise
    if (attempt === 1) throw new Error('deadlock')
  })
  const app = await createApp({ name: 'billing' })
    .use(settle)
    .start({ argv: [url, '--log.level=error'] })
  t.after(() => app.stop())
  const [, advice] = /settee (.*)/.exec(await run('job run settle --by=ada'))!
  const { child, ended } = start(advice!)
  seen.resolve(once(child.stdout!, 'data'))
  assert.match((await ended).stdout, /^.{21}try 1\n.*try 2\n$/s)
  assert.match(
    await run('job list'),
    /settle +billing +on demand +idle[^]*\* settle: .*done after retry: [^]*deadlock/,
  )
})

test('the list of firings has the id of each, and a long id leaves the time whole', async () => {
  await run('job add ship --app shop --by=ada')
  await run('job run ship --id order-7 --by=ada')
  assert.match(await run('job firings ship'), /duration +id\n[^]* order-7$/im)
  await run(`job run ship --id ${'x'.repeat(200)} --by=ada`)
  const table = await run('job firings ship')
  assert.match(table, / \d\d:\d\d:\d\d +operator .* x+…$/m)
})

test('resume names the time that it drops, and so does the change log', async () => {
  await run('job add once --app bank --at 2020-01-01T00:00Z --paused --by=ada')
  assert.match(await run('job resume once --drop --by=ada'), /Dropped the time 2020-01-01T00:00/)
  assert.match(await run('changes'), /dropped the time 2020-01-01T00:00/)
})

test('the times that a catch-up leaves out are announced, and recorded as dropped', async () => {
  await run('job add sweep --app bank --fixed-rate-ms 1s --paused --by=ada')
  await until(async () => (await read('job/jobs/sweep')).droppedByCatchUp)
  assert.match(await run('job resume sweep --catch-up --by=ada'), /Dropped/)
  assert.match(await run('job firings sweep'), /an operator dropped it when resuming the job/)
})

test('a pause that has missed a time is too old to revert, and is not reported as changed', async () => {
  await run('job add poll --app bank --fixed-rate-ms 1s --by=ada')
  await run('job pause poll --by=ada')
  const readPause = async (): Promise<Change> => (await read('system/changes'))[0]
  await until(async () => (await readPause()).undo === null)
  const { id, isExpired, isSuperseded } = await readPause()
  assert.deepEqual([isExpired, isSuperseded], [true, undefined])
  assert.match(await run(`revert ${id} --by=ada`), /because the time for that has passed/)
})
