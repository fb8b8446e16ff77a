/** Access rules and service identity for XXL-Job executors. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { TestAccess } from '@settee/test-support/test-access'
import { openAdmission } from '@settee/boot'
import { createManualClock, systemClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until, untilWith } from '@settee/test-support/until'
import { createCertificate } from '@settee/wire/internal/secure'
import {
  advancing,
  FakePeer,
  postJson,
  startAdmin,
  token,
  type Reply,
} from '../../../test/support/xxl/peers.ts'

async function setUp(t: TestContext) {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const dir = createTemporaryFolder(stack)
  const clock = createManualClock(Date.UTC(2027, 0))
  const access = new TestAccess({ jobs: { pay: { run: ['billing'] } } })
  const argv = ['--xxl.enabled', `--xxl.token=${token}`, '--data', dir]
  const runs = stack.use(new AsyncDisposableStack())
  const start = () => startAdmin(runs, { argv, clock }, [access.module])
  const fixture = {
    access,
    admin: await start(),
    until: untilWith(advancing(clock)),
    async restart() {
      await fixture.admin.app.stop()
      fixture.admin = await start()
    },
    async startExecutor(this: void, service: string) {
      const { token: ownToken, id } = access.createToken(service)
      const peer = stack.use(await new FakePeer().listen())
      peer.token = ownToken
      peer.answer = (operation) => ({ code: operation === 'idleBeat' ? 500 : 200 })
      const post = (operation: string, body: unknown) =>
        postJson(fixture.admin.url, `/api/${operation}`, body, { 'xxl-job-access-token': ownToken })
      const registration = { registryKey: 'billing', registryValue: peer.url }
      return { id, peer, post, registration, runs: () => peer.bodiesOf('/run') }
    },
  }
  return fixture
}

test('an executor gets only the jobs that it may run, also if jobs share a handler', async (t) => {
  const fixture = await setUp(t)
  const { admin, access } = fixture
  const other = await fixture.startExecutor('other')
  await admin.fire('pay')
  assert.match((await other.post('registry', other.registration)).msg!, /"other".*"pay"/)
  await admin.fire('open')
  await fixture.until(() => other.runs().length > 0)
  const jobsRun = () => other.runs().map((run) => run['executorParams'])
  assert.deepEqual(jobsRun(), ['open'])
  access.setRules({ jobs: { pay: { run: ['other'] } } })
  await fixture.until(() => other.runs().length > 1)
  assert.deepEqual(jobsRun(), ['open', 'pay'])
  assert.ok(other.peer.calls.every(({ tokenMatches }) => tokenMatches))
  access.revoke(other.id)
  await fixture.until(() => admin.workers().length === 0)
  assert.equal((await other.post('registry', other.registration)).code, 500)
})

test('scheduled times wait while no executor has the right, and fire after the grant', async (t) => {
  const fixture = await setUp(t)
  const { admin, access } = fixture
  const other = await fixture.startExecutor('other')
  await other.post('registry', other.registration)
  await admin.define('pay', { fixedRateMs: 1000 })
  const incidents = () =>
    admin.app.context.modules.flatMap(({ instance }) => instance.incidents?.() ?? [])
  await fixture.until(() => incidents().some(({ kind }) => kind === 'denied'))
  assert.equal(admin.engine.state.lastFiringId, 0)
  access.setRules({ mode: 'monitor', jobs: { pay: { run: ['billing'] } } })
  await other.post('registry', other.registration)
  await fixture.until(() => other.runs().length > 0)
})

test('a run stays with its service, also across a restart of the scheduler', async (t) => {
  const fixture = await setUp(t)
  const [billing, other] = [
    await fixture.startExecutor('billing'),
    await fixture.startExecutor('other'),
  ]
  await billing.post('registry', billing.registration)
  await fixture.admin.fire('pay')
  await fixture.until(() => billing.runs().length > 0)
  for (const operation of ['registry', 'registryRemove'])
    assert.match((await other.post(operation, billing.registration)).msg!, /another service/)
  await fixture.restart()
  const callback = [{ logId: billing.runs()[0]!['logId'], handleCode: 200 }]
  assert.match((await other.post('callback', callback)).msg!, /another service/)
  assert.equal((await billing.post('callback', callback)).code, 200)
  assert.deepEqual(fixture.admin.see('pay').endings, ['succeeded'])
  await billing.post('registry', billing.registration)
  await fixture.until(() => fixture.admin.workers().length === 1)
})

test('an executor without a token is known by its certificate, and is sent no token', async (t) => {
  const dir = createTemporaryFolder(t)
  const issuer = createCertificate('authority', { isAuthority: true })
  async function settingsOf(name: string): Promise<Record<string, string>> {
    const { cert, key } = createCertificate(name, { issuer, hosts: ['127.0.0.1'] })
    const files = Object.entries({ cert, key, ca: issuer.cert })
    for (const [kind, text] of files) await writeFile(join(dir, name + kind), text)
    return Object.fromEntries(files.map(([kind]) => [`tls.${kind}`, join(dir, name + kind)]))
  }
  const tls = Object.entries(await settingsOf('settee')).map((pair) => `--${pair.join('=')}`)
  const argv = [...tls, '--xxl.enabled', `--xxl.token=${token}`]
  await using stack = new AsyncDisposableStack()
  const executor = stack.use(await new FakePeer().listen())
  const admin = await startAdmin(stack, { argv }, [
    new TestAccess({ jobs: { pay: { run: ['billing'] } } }).module,
  ])
  executor.token = ''
  async function register(name: string): Promise<unknown> {
    const { admission } = await openAdmission(await settingsOf(name), systemClock)
    const body = JSON.stringify({ registryKey: 'billing', registryValue: executor.url })
    const url = `${admin.url.replace('http', 'https')}/api/registry`
    return ((await (await admission.fetch(url, { method: 'POST', body })).json()) as Reply).code
  }
  assert.deepEqual([await register('unnamed'), await register('billing')], [500, 200])
  await admin.fire('pay')
  await until(() => executor.bodiesOf('/run').length > 0)
  assert.ok(executor.calls.every(({ tokenMatches }) => tokenMatches))
})
