import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { defineContract, method } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import * as v from 'valibot'
import { ask } from '../test/support/http-client.ts'
import { withPreconditions, type Change } from './api.ts'
import { bootError, createApp, defineModule, http, type Outcome } from './internal.ts'

const api = withPreconditions(
  defineContract('test.Valve', {
    show: method({ http: 'GET /level', request: v.object({}), response: v.number() }),
    set: method({ http: 'POST /level', request: v.object({ level: v.number() }) }),
    flush: method({ http: 'POST /flush', request: v.object({ level: v.number() }) }),
  }),
  { set: { read: 'show', select: (level) => level } },
)

/** The valve's state outlives the process, like that of an application. */
async function startValve(t: TestContext) {
  const valve = { level: 0, setCount: 0, isUnreadable: false, outcomes: new Map<number, Outcome>() }
  const module = defineModule({
    name: 'valve',
    summary: '',
    api,
    create: () => ({
      findOutcome: (_change, level) => valve.outcomes.get(level),
      handlers: {
        show() {
          if (valve.isUnreadable) throw bootError('SETTEE_HTTP_UNAVAILABLE', 'no answer')
          return valve.level
        },
        async set({ level }, { describe }) {
          const before = valve.level
          await new Promise(setImmediate)
          if (level < 0) throw bootError('SETTEE_HTTP_BAD_REQUEST', 'too low')
          valve.level = level
          describe({ message: 'set', undo: { method: 'set', request: { level: before } } })
          return ++valve.setCount
        },
        flush: ({ level }, { describe }) =>
          describe({ message: 'flushed', before: `${level}`, after: '0', pending: level }),
      },
    }),
  })
  const app = createApp({ name: 'plant', dataDir: createTemporaryFolder(t) }).use([
    module,
    http({ port: 0 }),
  ])
  let plane = await startControlPlane(t, app)
  async function post(path: string, fields: object) {
    const body = JSON.stringify({ by: 'ada', ...fields })
    const headers = { 'content-type': 'application/json' }
    const answer = await ask(plane.url, `/api/v1/valve/${path}`, { method: 'POST', headers, body })
    return answer.status === 200 ? answer.json() : answer.json().error.code
  }
  return {
    valve,
    post,
    list: async (query = '') =>
      (await ask(plane.url, `/api/v1/system/changes${query}`)).json<Change[]>(),
    restart: async () => {
      await plane.stop()
      plane = await startControlPlane(t, app)
    },
  }
}

test('a request id is used once, also across a restart, and not for another request', async (t) => {
  const { valve, post, restart } = await startValve(t)
  assert.equal(await post('level', { level: -1, requestId: 'a' }), 'SETTEE_HTTP_BAD_REQUEST')
  const request = { level: 1, requestId: 'a' }
  const answers = await Promise.all(Array.from({ length: 100 }, () => post('level', request)))
  assert.deepEqual(new Set(answers), new Set([1]))
  assert.equal(await post('level', { ...request, level: 2 }), 'SETTEE_HTTP_BAD_REQUEST')
  await restart()
  assert.equal(await post('level', request), 'SETTEE_HTTP_ALREADY_DONE')
  assert.equal(await post('level', { ...request, level: 2 }), 'SETTEE_HTTP_BAD_REQUEST')
  assert.partialDeepStrictEqual(valve, { level: 1, setCount: 1 })
})

test('of many operators who have seen the same state, one acts; a script needs to have seen nothing', async (t) => {
  const { valve, post } = await startValve(t)
  const answers = await Promise.all(
    Array.from({ length: 100 }, (_, i) => post('level', { level: i + 1, ifMatch: 0 })),
  )
  assert.equal(answers.filter((one) => one === 'SETTEE_HTTP_CHANGED').length, 99)
  assert.equal(valve.setCount, 1)
  assert.equal(await post('level', { level: 500 }), 2)
})

test('an action without a precondition refuses one instead of ignoring it', async (t) => {
  const { post } = await startValve(t)
  assert.equal(await post('flush', { level: 1, ifMatch: 0 }), 'SETTEE_HTTP_BAD_REQUEST')
})

test('a subject that cannot be read is neither changed nor taken for changed', async (t) => {
  const { valve, post, list } = await startValve(t)
  await post('level', { level: 1 })
  valve.isUnreadable = true
  assert.equal(await post('level', { level: 2, ifMatch: 1 }), 'SETTEE_HTTP_UNAVAILABLE')
  assert.deepEqual((await list()).at(-1)!.undo, {
    method: 'set',
    request: { level: 0, ifMatch: 1 },
  })
})

test('outcomes that come after a restart are recorded', async (t) => {
  const { valve, post, list, restart } = await startValve(t)
  for (const level of [1, 2, 3]) await post('flush', { level })
  await restart()
  valve.outcomes.set(1, { outcome: 'done', before: '7' })
  valve.outcomes.set(2, { outcome: 'failed', refusal: 'blocked' })
  await until(async () => (await list())[1]!.outcome !== 'pending', { intervalMs: 50 })
  await restart()
  assert.partialDeepStrictEqual(await list(), [
    { outcome: 'pending' },
    { outcome: 'failed', refusal: 'blocked', before: '', after: '' },
    { outcome: 'done', before: '7', after: '0' },
  ])
  assert.partialDeepStrictEqual(await list('?limit=1&before=3'), [{ id: 2 }])
})
