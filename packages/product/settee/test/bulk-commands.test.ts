/** The commands that change many items show them first, and change no others. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { once } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { ask } from '@settee/test-support/http-client'
import { until } from '@settee/test-support/until'
import { consume, createApp, job, jobs, producer, schedule, topic } from '../src/index.ts'
import { runSettee } from './process.ts'

const parcels = topic<number>('parcels')
const payout = job<number>('payout')
const fail = () => assert.fail('not today')

const cases = [
  {
    command: 'mq discard parcels post --all',
    add: (ctx, n) => producer(ctx).send(parcels, n, { id: `p${n}` }),
    list: 'mq/topics/parcels/groups/post/dead',
    shown: /^About to discard 2 dead letters: p1 p2\n$/,
  },
  {
    command: 'job cancel payout --dead',
    add: (ctx, n) => jobs(ctx).enqueue(payout, n),
    list: 'job/jobs/payout/firings?only=dead',
    shown: /^About to cancel 2 dead firings: \d+ \d+\n$/,
  },
]

for (const { command, add, list, shown } of cases) {
  test(`settee ${command} leaves out what fails after it has shown its selection`, async (t) => {
    const { url } = await startControlPlane(t, createControlPlane())
    const app = await createApp({ name: 'post' })
      .use([consume(parcels, fail, { maxAttempts: 1 }), schedule(payout, { maxAttempts: 1 }, fail)])
      .start({ argv: [`--url=${url}`, '--log.level=off'] })
    const countDead = async () => (await ask(url, `/api/v1/${list}`)).json().count
    async function addDead(n: number): Promise<void> {
      await add(app.context, n)
      await until(async () => (await countDead()) === n)
    }
    for (const n of [1, 2]) await addDead(n)
    // A third item fails while the change is on its way to the control plane.
    const relay = createServer(async (request, response) => {
      const [method, body] = [request.method!, String(await buffer(request))]
      if (method === 'POST') await addDead(3)
      const headers = { 'content-type': 'application/json' }
      const answer = await ask(url, request.url!, { method, headers, body })
      response.writeHead(answer.status).end(answer.text)
    }).listen(0, '127.0.0.1')
    t.after(() => relay.close())
    await once(relay, 'listening')
    const flags = [`--url=http://127.0.0.1:${relay.address().port}`, '--by=ada']
    const { code, stdout, stderr } = await runSettee([...command.split(' '), ...flags])
    await app.stop()
    assert.match(stderr, shown)
    assert.match(stdout, /^(Discarded|Cancelled) 2 /)
    assert.deepEqual([code, await countDead()], [0, 1])
  })
}
