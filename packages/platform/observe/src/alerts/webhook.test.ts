import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createManualClock, createSeededRandom, Secret } from '@settee/kit'
import { startProxy } from '@settee/test-support/forward-proxy'
import type { StoredAlert } from '../core/alerts.ts'
import { createLogs } from '../log/logs.ts'
import type { WebhookState } from './api.ts'
import { openReceiver, type Receiver } from '../../test/support/alerts/receiver.ts'
import { Webhook } from './webhook.ts'

const clock = createManualClock(1_700_000_000_000)
const ctx = {
  clock,
  random: createSeededRandom(1),
  log: createLogs({ service: '', levels: 'off' }),
}
const taken = '{"errcode":0,"errmsg":"ok"}'
const alert: StoredAlert = {
  rule: 'slow',
  state: 'firing',
  severity: 'warning',
  since: 0,
  value: 3,
  message: 'too slow',
  labels: { service: 'shop' },
  page: '',
  resolvedAt: null,
  ending: null,
  toldAt: {},
}
const line = '[WARNING] slow: too slow (3) service="shop"'
const messageOf = (...alerts: StoredAlert[]) => ({
  alerts,
  firingCount: 1,
  namespace: 'prod',
  consoleUrl: 'http://c',
})

async function deliver(t: TestContext, name: WebhookState['name'], ...alerts: StoredAlert[]) {
  const { url, requests } = await openReceiver(t, name === 'slack' ? 'ok' : taken)
  assert.ok(
    await new Webhook(ctx, name, new Secret(url), new Secret('SECret')).send(messageOf(...alerts)),
  )
  return {
    query: Object.fromEntries(requests[0]!.url.searchParams),
    body: JSON.parse(requests[0]!.body),
  }
}

test('DingTalk gets a text, with the signature that openssl computes', async (t) => {
  assert.deepEqual(await deliver(t, 'dingtalk', alert), {
    query: {
      key: 's3cret-b',
      timestamp: '1700000000000',
      sign: 'F55vlsAdc0a3mVDx/8L2Nr6l+p28jgN7eSHFXdvW9I4=',
    },
    body: {
      msgtype: 'text',
      text: { content: `Settee (prod): 1 firing http://c/#/alerts\n${line}` },
    },
  })
})

test('a WeCom message has at most 2,048 bytes, names each rule and counts the omitted alerts', async (t) => {
  const many = Array.from({ length: 50 }, () => ({
    ...alert,
    rule: 'many',
    message: `<@all>${'慢'.repeat(500)}`,
  }))
  const { content } = (await deliver(t, 'wecom', ...many, alert)).body.text
  assert.ok(Buffer.byteLength(content) <= 2048)
  assert.ok(content.endsWith(`${line}\nand 49 more: settee alerts list`))
  assert.doesNotMatch(content, /<@/)
})

test('an alert cannot mention users or forge a line in Slack', async (t) => {
  const { body } = await deliver(t, 'slack', { ...alert, message: '<!channel> &\n[RESOLVED]' })
  assert.match(body.text, /: &lt;!channel&gt; &amp; \[RESOLVED\]/)
})

test("a generic webhook gets Alertmanager's payload, with the same fingerprint when it resolves", async (t) => {
  const { body } = await deliver(t, 'webhook', alert, {
    ...alert,
    state: 'resolved',
    resolvedAt: 1000,
    ending: 'noData',
  })
  const [firing, ended] = body.alerts
  assert.deepEqual(firing.labels, {
    alertname: 'slow',
    severity: 'warning',
    service: 'shop',
    namespace: 'prod',
  })
  assert.deepEqual(
    [firing.status, ended.status, ended.endsAt, ended.fingerprint],
    ['firing', 'resolved', '1970-01-01T00:00:01.000Z', firing.fingerprint],
  )
})

const refusals: readonly (readonly [WebhookState['name'], problem: RegExp, Receiver['answer']])[] =
  [
    [
      'dingtalk',
      /200.*sign not match/,
      (to) => to.end('{"errcode":310000,"errmsg":"sign not match"}'),
    ],
    ['wecom', /unexpected response from wecom: HTTP 200 <html>/, (to) => to.end('<html>')],
    ['slack', /200 no \*\*\* for \*\*\*$/, (to) => to.end('no s3cret-a for s3cret-b')],
    ['webhook', /302/, (to) => to.writeHead(302, { location: '/login' }).end()],
    ['webhook', /^HTTP 500 x{191}$/, (to) => to.writeHead(500).write('x'.repeat(10_000))],
    ['webhook', /no response: /, (to) => to.destroy()],
    ['webhook', /no response within/, () => clock.advance(8000)],
  ]
for (const [name, problem, answer] of refusals) {
  test(`${name} reports the failure ${problem}`, async (t) => {
    const { url } = Object.assign(await openReceiver(t), { answer })
    const webhook = new Webhook(ctx, name, new Secret(url))
    assert.equal(await webhook.send(messageOf(alert)), false)
    assert.match(webhook.state.problem, problem)
  })
}

for (const route of ['directly', 'through a proxy']) {
  test(`the time limit covers a response that trickles, ${route}`, async (t) => {
    const receiver = await openReceiver(t)
    receiver.answer = (to) => {
      const timer = setInterval(() => to.write('.', () => clock.advance(1000)), 5)
      to.on('close', () => clearInterval(timer))
    }
    const { address, seen } = await startProxy(t, () => Number(new URL(receiver.url).port))
    const url = route === 'directly' ? receiver.url : 'http://hooks.invalid/a'
    const env = route === 'directly' ? {} : { http_proxy: address }
    const webhook = new Webhook({ ...ctx, env }, 'webhook', new Secret(url))
    assert.equal(await webhook.send(messageOf(alert)), false)
    assert.equal(webhook.state.problem, 'no response within 8000 ms')
    assert.equal(seen.length, route === 'directly' ? 0 : 1)
  })
}

test('a webhook respects Retry-After', async (t) => {
  const receiver = await openReceiver(t)
  receiver.answer = (to) => to.writeHead(429, { 'retry-after': '30' }).end()
  const webhook = new Webhook(ctx, 'slack', new Secret(receiver.url))
  await webhook.send(messageOf(alert))
  clock.advance(29_999)
  assert.equal(webhook.isReady, false)
  clock.advance(1)
  assert.equal(webhook.isReady, true)
})

test('an invalid URL is rejected without appearing in the error', () => {
  assert.throws(() => new Webhook(ctx, 'slack', new Secret('hooks/s3cret')), {
    message: /^alerts.slack (?!.*s3cret)/,
  })
})

test('a webhook is reached through the proxy of the environment', async (t) => {
  const { url } = await openReceiver(t, 'ok')
  const { address, seen } = await startProxy(t, () => Number(new URL(url).port))
  const proxied = { ...ctx, env: { http_proxy: address } }
  const webhook = new Webhook(proxied, 'slack', new Secret('http://hooks.invalid/a'))
  assert.ok(await webhook.send(messageOf(alert)))
  assert.deepEqual(seen, ['POST http://hooks.invalid/a'])
})
