import assert from 'node:assert/strict'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { it } from 'node:test'
import { HttpApi } from './http-api.ts'

it('a streamed response is closed if its client has left before it began', async (t) => {
  const [stream, client] = [new PassThrough(), new AbortController()]
  async function handle({ signal }) {
    client.abort()
    await once(signal, 'abort')
    return { status: 200, stream }
  }
  const config = { host: '127.0.0.1', limits: { maxBodyBytes: 100 } }
  const route = { methods: 'GET', path: '/events', isPublic: true, errorCode: 'ERR', handle }
  const counts = { requestCount: 0, failureCount: 0 }
  const api = new HttpApi({} as never, config as never, [route], counts)
  await api.listener.start(0)
  t.after(() => api.listener.stop())
  const url = `http://127.0.0.1:${api.listener.port}/v1.0/events`
  await Promise.all([once(stream, 'close'), assert.rejects(fetch(url, { signal: client.signal }))])
  assert.deepEqual([api.runningCount, counts.failureCount], [0, 0])
})
