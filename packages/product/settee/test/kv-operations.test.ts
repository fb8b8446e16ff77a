/** Tests what an operator sees of `settee kv serve`: its probes, metrics, incidents and TLS. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect } from 'node:tls'
import { freePort } from '@settee/databases/free-port'
import { connectKv } from '@settee/kv'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { startSettee } from './process.ts'
import { filesIn, flagsOf, host, TestAuthority } from './support/authority.ts'

test('a node has limits, probes, metrics and incidents, and reloads its certificate', async (t) => {
  const authority = new TestAuthority()
  t.after(() => authority.remove())
  const tlsDir = authority.write(authority.issue('first'))
  const port = await freePort()
  const url = `raft://a=${host}:${port}`
  const settings = {
    ...filesIn(tlsDir),
    'tls.check-every': '50ms',
    'kv.name': 'a',
    'kv.url': url,
    data: createTemporaryFolder(t),
    'kv.max-range-size': '10KiB',
    'kv.max-value-size': '9000',
    'kv.election-timeout': '2s',
    'allow-plaintext': `http=${host}`,
  }
  const env = { SETTEE_TOKEN: 'token-of-the-store', SETTEE_METRICS_TOKEN: 'token-for-metrics' }
  const node = startSettee(['kv', 'serve', ...flagsOf(settings)], { env })
  t.after(() => node.kill())
  await node.waitFor(/is ready/)
  const httpPort = await until(
    () => /metrics are at https:\/\/127\.0\.0\.1:(\d+)/.exec(node.stderr)?.[1],
  )
  const get = (path: string, token = '') =>
    fetch(`http://${host}:${httpPort}${path}`, {
      headers: { connection: 'close', ...(token && { authorization: `Bearer ${token}` }) },
    })
  assert.equal((await get('/ready')).status, 200)
  assert.equal((await get('/metrics')).status, 401)
  assert.equal((await get('/api/v1/incidents', env.SETTEE_METRICS_TOKEN)).ok, false)

  const { cert, key } = authority.issue('client')
  const tls = { cert, key, ca: authority.root.cert }
  await using store = await connectKv(url, { token: env.SETTEE_TOKEN, tls })
  await assert.rejects(store.put('a', 'x'.repeat(9001)), { code: 'SETTEE_KV_TOO_LARGE' })
  await store.put('a', 'x'.repeat(8903))
  await until(() => /warning range 0 .* 87 % full/.test(node.stderr))
  const metrics = await (await get('/metrics', env.SETTEE_METRICS_TOKEN)).text()
  for (const line of [
    'settee_kv_range_bytes{range="0"} 9000',
    'settee_kv_range_limit_bytes{range="0"} 10240',
    'settee_raft_led_groups{cluster="default"} 1',
    'settee_incidents 1',
  ]) {
    assert.ok(metrics.includes(`\n${line}\n`), line)
  }

  for (const [name, text] of Object.entries(authority.issue('second'))) {
    if (name === 'cert' || name === 'key') writeFileSync(join(tlsDir, name), text)
  }
  await until(() => node.stderr.includes('the TLS files were reloaded'))
  const socket = connect({ host, port, ...tls }).on('error', () => {})
  t.after(() => socket.destroy())
  await once(socket, 'secureConnect')
  assert.equal(socket.getPeerCertificate().subject.CN, 'second')
})
