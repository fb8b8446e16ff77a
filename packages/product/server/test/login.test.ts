/** Tests the login of a whole control plane against common attacks. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { createApp } from '@settee/boot'
import { ask, follow } from '@settee/test-support/http-client'
import { createManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../src/index.ts'
import { adminPassword, cookiesOf, loginSettings, urlOf, Visitor } from './support/login.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const plane = await startControlPlane(stack, createControlPlane(), {
  settings: loginSettings(stack),
})
const url = urlOf(plane)
const bearer = (token: string) => new Visitor(url, { authorization: `Bearer ${token}` })
const [stranger, service] = [new Visitor(url), bearer('of-services')]
const admin = await stranger.logIn()
const [viewer, operator] = [await admin.add('vera', 'viewer'), await admin.add('otto', 'operator')]
const credentials = { name: 'admin', password: adminPassword }

test('a process that has the session of a viewer finds no port of the control plane', async (t) => {
  async function findAddress(user: Visitor, listener: string): Promise<string> {
    const { token } = (await user.ask('login/token', {})).json<{ token: string }>()
    const env = { SETTEE_TOKEN: token }
    const app = await createApp({ name: 'script' }).start({ argv: ['--url', url], env })
    t.after(() => app.stop())
    return app.context.controlPlane.addressOf(listener)()
  }
  for (const listener of ['tx', 'registry']) {
    await assert.rejects(findAddress(viewer, listener), /operator.*vera|vera.*operator/)
    assert.match(await findAddress(operator, listener), /:\d+$/)
  }
  assert.equal(await viewer.status('v1/system/overview'), 200)
})

test('no spelling of a path bypasses the role check, although the same spelling works for an admin', async () => {
  const watching = await follow(url, '/login/users', { headers: admin.headers })
  await watching.until('/login/users')
  const paths =
    '/login/users /login/%75sers /login/users/ //login/users /LOGIN/users /system/overview/../../login/users /system/%2e%2e/login/users /login%2fusers /login\\users /../login/../v1/login/users /login/users?/system/overview'
  for (const path of paths.split(' ')) {
    for (const caller of [stranger, operator]) {
      for (const verb of ['GET', 'HEAD'])
        assert.ok((await caller.ask(`v1${path}`, undefined, verb)).status >= 400, path)
      const stream = await follow(url, `${path},/system/incidents`, { headers: caller.headers })
      if (stream.status === 200) await stream.until('/system/incidents')
      assert.equal(stream.count(path), 0, path)
      stream.close()
    }
  }
  watching.close()
})

test('the change log has the name of the logged-in user, whatever the request claims', async () => {
  await operator.ask('v1/job/jobs/x/pause', { by: 'vera' })
  // A viewer's request adds no entry to the change log.
  assert.equal(await viewer.status('login/token', {}), 200)
  assert.partialDeepStrictEqual(plane.context.changes.list(1), [{ by: 'otto', method: 'pause' }])
})

test('a page of another site can neither act, nor log in or out', async () => {
  for (const [header, status] of [
    [{ origin: 'https://evil.example' }, 403],
    [{ origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ 'content-type': 'text/plain' }, 400],
  ] as const) {
    for (const path of ['login/cookie', 'login/logout', 'login/token', 'v1/login/users/vera/end']) {
      assert.equal(
        await new Visitor(url, { ...admin.headers, ...header }).status(path, credentials),
        status,
      )
    }
  }
  assert.equal(await admin.status('login/logout'), 404)
})

test('a cookie that was forged, or planted before the login, grants no access', async () => {
  const cookies = ['', '%', 'of-services', '__proto__'].map((one) => `settee-session=${one}`)
  for (const cookie of [
    ...cookies,
    admin.headers['cookie']!.slice(0, -1),
    (await stranger.logIn()).headers['cookie'],
  ]) {
    const planted = new Visitor(url, { cookie })
    assert.equal(await (await planted.logIn()).status(), 200)
    assert.equal(await planted.status(), 401)
  }
})

test('logout, a role change and removal each end sessions, personal tokens and open streams', async () => {
  const { token } = (await operator.ask('login/token', {})).json<{ token: string }>()
  assert.equal(await bearer(token).status('login/token', {}), 403)
  const leaving = await stranger.logIn()
  for (const [who, by, path] of [
    [leaving, leaving, 'login/logout'],
    [bearer(token), admin, 'v1/login/users/otto/role'],
    [viewer, admin, 'v1/login/users/vera/remove'],
  ] as const) {
    const stream = await follow(url, '/system/incidents', { headers: who.headers })
    await stream.until('/system/incidents')
    assert.equal(await by.status(path, { role: 'viewer' }), 200)
    assert.equal(await who.status(), 401)
    await stream.ended
  }
  assert.equal(await operator.status(), 401)
  await assert.rejects(stranger.logIn('vera', viewer.password), /name or the password is wrong/)
})

test('guessing is throttled for a while; a session expires; with TLS its cookie is Secure', async () => {
  const clock = createManualClock(Date.now())
  const settings = {
    ...loginSettings(stack),
    'login.session-lifetime': '15m',
    'login.url': 'https://settee.example',
  }
  const guest = new Visitor(
    urlOf(await startControlPlane(stack, createControlPlane(), { settings, clock })),
  )
  const answer = await guest.ask('login/cookie', credentials)
  assert.match(answer.headers['set-cookie']![0]!, /^__Host-.*HttpOnly.*SameSite=Strict; Secure$/)
  const early = new Visitor(guest.url, { cookie: cookiesOf(answer) })
  const guesses = await Promise.all(
    Array.from({ length: 9 }, () =>
      guest.status('login/cookie', { name: 'Admin ', password: 'x' }),
    ),
  )
  assert.equal(guesses.filter((status) => status === 401).length, 5)
  assert.deepEqual(
    [await guest.status('login/bearer', credentials), await early.status()],
    [429, 200],
  )
  clock.advance(15 * 60_000)
  assert.deepEqual(
    [await guest.status('login/bearer', credentials), await early.status()],
    [200, 401],
  )
})

test('sessions survive a restart but not a password change, and the journal contains neither secret', async () => {
  const settings = loginSettings(stack)
  const file = settings['login.admin-password-file']
  const data = `${file}-data`
  const first = await startControlPlane(stack, createControlPlane(), {
    settings: { ...settings, data },
  })
  const root = await new Visitor(urlOf(first)).logIn()
  const ada = await root.add('ada', 'admin')
  await first.stop()
  writeFileSync(file, 'another way to get in')
  root.url = ada.url = urlOf(
    await startControlPlane(stack, createControlPlane(), { settings: { ...settings, data } }),
  )
  assert.deepEqual([await root.status(), await ada.status()], [401, 200])
  assert.equal(await ada.status('v1/login/users/ada/remove', {}), 409)
  const newPassword = 'of her own choice'
  assert.equal(await ada.status('login/password', { password: 'wrong', newPassword }), 401)
  assert.equal(await ada.status('login/password', { password: ada.password, newPassword }), 200)
  assert.equal(await ada.status(), 401)
  await ada.logIn('ada', newPassword)
  const journal = Buffer.concat(globSync(`${data}/journal/*.log`).map((path) => readFileSync(path)))
  assert.ok(journal.includes('scrypt$'))
  for (const secret of [
    adminPassword,
    ada.password,
    newPassword,
    ada.headers['cookie']!.slice(-40),
  ])
    assert.ok(!journal.includes(secret))
})

test('behind a proxy an attacker locks out no other client, and only the proxy is trusted', async () => {
  for (const [proxies, status] of [
    ['10.0.0.1,127.0.0.0/8', 200],
    ['10.0.0.1', 429],
  ] as const) {
    const at = urlOf(
      await startControlPlane(stack, createControlPlane(), {
        settings: { ...loginSettings(stack), 'login.proxies': proxies },
      }),
    )
    const from = (hops: string, password = adminPassword) =>
      new Visitor(at, { 'x-forwarded-for': hops }).status('login/bearer', {
        name: 'admin',
        password,
      })
    for (let i = 0; i < 5; i++) await from(`198.51.100.${i}, 192.0.2.1, 10.0.0.1`, 'wrong')
    assert.deepEqual([await from('192.0.2.1'), await from('192.0.2.2')], [429, status])
  }
})

test('through Nacos a trusted network can read and register, and storing needs a password', async () => {
  for (const [own, answer] of [
    ['', /--nacos.password/],
    ['sesame', /^true$/],
  ] as const) {
    const settings = {
      ...loginSettings(stack),
      'nacos.enabled': 'true',
      'nacos.password': own,
      'nacos.trusted-networks': '127.0.0.0/8',
    }
    const { listeners } = await startControlPlane(stack, createControlPlane(), { settings })
    const at = `http://${listeners.find(({ name }) => name === 'nacos')!.address}`
    const path = `/nacos/v1/cs/configs?dataId=a&group=b&content=c&username=nacos&password=${own}`
    assert.equal((await ask(at, path)).status, 404)
    for (const method of ['POST', 'DELETE'])
      assert.match((await ask(at, path, { method })).text, answer)
    const instance = `${path.replace('cs/configs', 'ns/instance')}&serviceName=a&ip=127.0.0.1&port=1`
    assert.equal((await ask(at, instance, { method: 'POST' })).text, 'ok')
    const { text } = await ask(at, `${instance}&ephemeral=false`, { method: 'DELETE' })
    assert.match(text, own === '' ? answer : /^ok$/)
  }
})

test('a login that was used stays enabled without its option, until it is abandoned', async () => {
  const settings = loginSettings(stack)
  const bare = {
    token: settings.token,
    'log.level': 'off',
    data: `${settings['login.admin-password-file']}-data`,
  }
  const first = await startControlPlane(stack, createControlPlane(), {
    settings: { ...settings, ...bare },
  })
  // No user and no session remains, as when all users log in at a provider.
  await (await new Visitor(urlOf(first)).logIn()).ask('login/logout', {})
  await first.stop()
  for (const [more, status] of [
    [{}, 401],
    [{ 'login.abandoned': 'true' }, 200],
  ] as const) {
    const next = await startControlPlane(stack, createControlPlane(), {
      settings: { ...bare, ...more },
    })
    assert.equal(await new Visitor(urlOf(next), service.headers).status(), status)
    await next.stop()
  }
})

test('settings that would protect nothing are refused', async () => {
  for (const [key, value] of Object.entries({
    enabled: 'false',
    abandoned: 'true',
    proxies: '10.0.0.0/',
    'admin-password-file': 'missing',
    'oidc-issuer': 'http://id.example',
  })) {
    await assert.rejects(
      startControlPlane(stack, createControlPlane(), {
        settings: { ...loginSettings(stack), [`login.${key}`]: value },
      }),
      new RegExp(`--login.${key}`),
    )
  }
})

test('a reset of the password ends a lockout', async () => {
  const { password } = await admin.add('lena', 'viewer')
  const logIn = (text: string) => stranger.status('login/bearer', { name: 'lena', password: text })
  for (let i = 0; i < 5; i++) await logIn('forgotten')
  assert.equal(await logIn(password), 429)
  const reset = await admin.ask('v1/login/users/lena/reset', {})
  assert.equal(await logIn(reset.json<{ password: string }>().password), 200)
})

test('a viewer sees how settings have changed, but no structure and no document', async () => {
  const reader = await admin.add('rita', 'viewer')
  const values = { 'shop.limit': 3, 'shop.headers': { key: 'hush' } }
  await admin.ask('v1/config/applications/shop/set', { values, undeclared: true })
  await admin.ask('v1/config/documents/pool/publish', { group: 'JAVA', content: 'hush' })
  const afters = async (path: string) =>
    (await reader.ask(`v1/config/documents/${path}`))
      .json<{ after: string }[]>()
      .map(({ after: text }) => text)
  assert.deepEqual(await afters('shop/difference'), ['[visible to operators]', '3'])
  assert.deepEqual(await afters('pool/difference?group=JAVA'), ['[visible to operators]'])
})
