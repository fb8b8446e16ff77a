/** Tests TLS, a login and several nodes together, as in production, with a running application. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { openAdmission, type RunningApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { systemClock } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import * as settee from '../src/index.ts'
import { flagsOf, host, portOf, TestAuthority } from './support/authority.ts'

const [token, password] = ['a-long-secret-of-services', 'the first way in']
const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const authority = stack.adopt(new TestAuthority(), (one) => one.remove())
const database = stack.adopt(await sharePostgres(), (one) => one.stop())
const cluster = stack.use(new TestCluster(database.url, createControlPlane()))
const forAll = {
  token,
  'tls.name': 'member',
  'admission.handshake-limit': '1m',
  'log.level': 'error',
}
const filesOf = (name: string) => authority.settingsOf(name, { hosts: ['member'] })
const trust = { 'tls.ca': filesOf('user')['tls.ca']!, 'tls.name': 'member' }
const { admission } = await openAdmission(trust, systemClock)
const urlOf = ({ listeners }: RunningApp) =>
  `https://${host}:${portOf(listeners.find(({ name }) => name === 'http')!)}`
const file = join(authority.dir, 'password')
writeFileSync(file, password)

async function startNode(index: number): Promise<RunningApp> {
  const node = await cluster.start(index, {
    ...forAll,
    ...filesOf(`node-${index}`),
    'cluster.lease': '30s',
    'mq.replica-timeout': '1m',
    'mq.min-free': '0',
    'login.enabled': 'true',
    'login.admin-password-file': file,
  })
  await until(() => node.context.notReadyReasons().length === 0)
  return node
}

/** Calls the API, and retries while no leader responds. */
async function ask(node: RunningApp, bearer: string, path: string, fields?: object) {
  const headers = { authorization: `Bearer ${bearer}`, 'content-type': 'application/json' }
  const init = { headers, ...(fields && { method: 'POST', body: JSON.stringify(fields) }) }
  let answer: Response | undefined
  await until(async () => {
    answer = await admission.fetch(`${urlOf(node)}/api/${path}`, init).catch(() => undefined)
    return answer !== undefined && answer.status < 502
  })
  return answer!
}

test('an application and a user continue through a takeover, and the shared token gains no rights', async (t) => {
  const nodes = [await startNode(0), ...(await Promise.all([startNode(1), startNode(2)]))] as const
  const [last, url] = [nodes[2], nodes.map(urlOf).join()]
  const grant = await ask(last, '', 'login/bearer', { name: 'admin', password })
  const { token: admin } = (await grant.json()) as { token: string }
  const echo = settee.defineContract('shop.Echo', { say: settee.method<string, string>({}) })
  const [news, chore] = [settee.topic<string>('news'), settee.job<string>('chore')]
  const shop = settee.defineSettings('shop', { word: { type: 'string', default: '', summary: '' } })
  const done = new Set<string>()
  const app = await settee
    .createApp({ name: 'shop' })
    .use(shop)
    .use(settee.serve(echo, { say: (text) => text }))
    .use(settee.consume(news, (body) => void done.add(`message ${body}`)))
    .use(settee.schedule(chore, {}, ({ payload }) => void done.add(`run ${payload}`)))
    .start({ argv: flagsOf({ ...forAll, ...filesOf('shop'), url }) })
  const { context: ctx } = stack.adopt(app, (one) => one.stop())
  let moveCount = 0
  stack.defer(ctx.controlPlane.addressOf('tx').onMove!(() => moveCount++))

  const [{ send }, { enqueue }] = [settee.producer(ctx), settee.jobs(ctx)]
  async function useAll(word: string): Promise<void> {
    const work = async () => {
      await send(news, await settee.client(ctx, echo).say(word))
      await enqueue(chore, word)
      return true
    }
    const notify = (error: Error) => t.diagnostic(error.message)
    await until(() => settee.transactions(ctx).run({ name: word }, work).catch(notify))
    await until(() => done.has(`message ${word}`) && done.has(`run ${word}`))
    const set = (who: string) =>
      ask(last, who, 'v1/config/applications/shop/set', { values: { 'shop.word': word } })
    assert.equal((await set(token)).status, 401)
    assert.equal((await ask(last, token, 'v1/backup/file', {})).status, 401)
    await until(async () => (await set(admin)).ok)
    await until(() => settee.settingsOf(ctx, shop).word === word)
    await until(async () => {
      // Spans may be lost when a node stops.
      ctx.tracer.open('server', word, undefined)?.end()
      return (await (await ask(last, admin, 'v1/observe/traces')).text()).includes(word)
    })
  }

  await useAll('earlier')
  const home = await ctx.controlPlane.findUrl().catch(() => '')
  const mustMove = home === urlOf(nodes[0])
  await nodes[0].stop()
  await cluster.leader()
  await useAll('afterwards')
  // After a stall, the application may already be connected to a follower.
  assert.ok(moveCount > 0 || !mustMove)
  assert.match(await (await ask(last, admin, 'v1/backup/file', {})).text(), /^settee backup/)
  assert.deepEqual(cluster.failures, [])
})
