/** Tests OpenID Connect against a real provider, whose tokens a test can forge. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { cookiesOf, startWithProvider, Visitor } from './support/login.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const { url, issuer, forgery } = await startWithProvider(stack)

/** Runs a login up to the provider's response. */
async function begin(who = 'ada-admin') {
  const left = await ask(url, '/api/login/oidc?redirect_uri=//evil.example&next=//evil.example', {
    headers: { host: 'evil.example' },
  })
  const asked = await ask(issuer, left.headers.location!.replace(issuer, ''))
  const options = { headers: { cookie: cookiesOf(asked) } }
  const known = await ask(issuer, `${asked.headers.location}?who=${who}`, options)
  const back = await ask(issuer, known.headers.location!.replace(issuer, ''), options)
  return { cookie: cookiesOf(left), query: new URL(back.headers.location!).searchParams }
}

async function finish({ cookie, query }: Awaited<ReturnType<typeof begin>>) {
  const answer = await new Visitor(url, { cookie, host: 'evil.example' }).ask(
    `login/callback?${query}&next=//evil.example`,
  )
  const me = await new Visitor(url, { cookie: cookiesOf(answer) }).ask('login/me')
  return [answer.headers.location, me.json<Record<'person', unknown>>().person]
}
const failed = [`${url}/?login=failed`, null]

test('the role comes from a claim, the name only from a verified address, and no redirect leaves the site', async () => {
  assert.deepEqual(await finish(await begin('ada-operator')), [
    `${url}/`,
    { name: 'oidc:ada@example.com', role: 'operator', isLocal: false },
  ])
  assert.deepEqual(await finish(await begin('eve-viewer')), [
    `${url}/`,
    { name: 'oidc:eve-viewer', role: 'viewer', isLocal: false },
  ])
  assert.deepEqual(await finish(await begin('eve-admins')), [`${url}/?login=noRole`, null])
})

test('a code works once, and only in the browser that requested it', async () => {
  const [own, other] = [await begin(), await begin()]
  for (const cookie of ['', other.cookie])
    assert.deepEqual(await finish({ ...own, cookie }), failed)
  assert.equal((await finish(own))[0], `${url}/`)
  assert.deepEqual(await finish(own), failed)
  own.query.set('code', other.query.get('code')!)
  assert.deepEqual(await finish(own), failed)
})

test('a token of another issuer, audience, login or time is refused, and so is an altered one', async () => {
  for (const claims of [
    { iss: 'https://evil.example' },
    { aud: 'other' },
    { nonce: 'other' },
    { exp: 1 },
  ]) {
    forgery.claims = claims
    assert.deepEqual(await finish(await begin()), failed, JSON.stringify(claims))
  }
  Object.assign(forgery, { claims: { groups: ['settee-admin'] }, isSigned: false })
  assert.deepEqual(await finish(await begin('eve-viewer')), failed)
})
