import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { realpathSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Incident, ListenerInfo } from '@settee/boot/internal'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

/** This file sizes the thread pool, so the test cannot use the merged command. */
const bin = fileURLToPath(new URL('../bin/settee.js', import.meta.url))
const preload = new URL('support/stalling-disk.ts', import.meta.url)
const slowly = { intervalMs: 200 }

function startOnDisk(t: TestContext, argsFor: (dir: string) => readonly string[]) {
  const [dir, control] = [realpathSync(createTemporaryFolder(t)), createTemporaryFolder(t)]
  execFileSync('mkfifo', [join(control, 'pipe')])
  const server = startNode(t, ['--import', preload, bin, ...argsFor(dir)], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: { ...process.env, STALL: control },
  })
  const stall = (prefix: string) => writeFileSync(join(control, 'prefix'), prefix)
  return { dir, server, stall, resume: () => rmSync(join(control, 'prefix')) }
}

function connect(url: string) {
  const get = (path: string) => fetch(url + path, { signal: AbortSignal.timeout(9000) })
  return {
    get,
    status: async (path: string) => {
      const response = await get(path)
      await response.arrayBuffer()
      return response.status
    },
    incidents: async () => (await (await get('/api/v1/system/incidents')).json()) as Incident[],
    gauge: async (name: string) =>
      Number(new RegExp(`^${name} (\\S+)`, 'm').exec(await (await get('/metrics')).text())![1]),
  }
}

describe('a stalled disk', { concurrency: true }, () => {
  test('of a single server is one incident, and fails readiness if the journal waits', async (t) => {
    const notifications: string[] = []
    const receiver = createServer((request, response) => {
      void text(request).then((body) => (notifications.push(body), response.end()))
    }).listen(0, '127.0.0.1')
    t.after(() => receiver.close().closeAllConnections())
    await once(receiver, 'listening')
    // Resolving the name needs a thread of the pool.
    const webhook = `--alerts.webhook=http://localhost:${(receiver.address() as AddressInfo).port}`
    const ports = ['http', 'tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
    const { dir, server, stall, resume } = startOnDisk(t, (data) => [
      'server',
      `--data=${data}`,
      webhook,
      ...ports,
    ])
    const { listeners } = await server.nextMessage<{ listeners: ListenerInfo[] }>()
    const url = listeners.find(({ name }) => name === 'http')!.address
    const { get, status, incidents, gauge } = connect(url)
    const run = (...args: string[]) => startNode(t, [commandFile, ...args, `--url=${url}`]).ended
    assert.equal((await run('mq', 'send', 'orders', '{}')).stderr, '')

    stall(join(dir, 'mq'))
    void run('mq', 'send', 'orders', '{}')
    const incident = await until(async () => (await incidents())[0], slowly)
    assert.deepEqual([incident.kind, incident.values['dir']], ['diskStalled', dir])
    assert.match(String(incident.values['file']), /^mq/)
    assert.equal(await status('/ready'), 200)

    stall(dir)
    void run('alerts', 'silence', 'calls-slow', '1h')
    await until(async () => (await status('/ready')) === 503, slowly)
    assert.match(
      await (await get('/ready')).text(),
      /the disk of the data folder has not responded/,
    )
    for (const path of ['/health', '/', '/api/v1/system/overview'])
      assert.equal(await status(path), 200, path)
    assert.deepEqual(await incidents(), [incident])
    assert.ok((await run('incidents')).stdout.includes(dir))
    assert.ok((await gauge('settee_journal_flush_pending_seconds')) >= 10)
    assert.ok((await gauge('settee_disk_pending_seconds')) >= 20)
    await until(() => notifications.some((body) => body.includes('has not responded')), slowly)

    resume()
    await until(async () => (await incidents()).length === 0, slowly)
    assert.equal(await status('/ready'), 200)
    await server.waitFor(/responds again/, 'stderr')
    assert.equal(server.stderr.match(/"disk"/g)?.length, 2)
  })

  test('of a node of the key-value store is an incident, and fails readiness', async (t) => {
    const store = `--kv.url=raft://a=127.0.0.1:${await freePort()}`
    const flags = [store, '--kv.name=a', '--http.port=0']
    const { dir, server, stall, resume } = startOnDisk(t, (data) => [
      'kv',
      'serve',
      `--data=${data}`,
      ...flags,
    ])
    const [, url] = /are at (\S+)/.exec(await server.waitFor(/are at \S+\s/, 'stderr'))!
    await server.waitFor(/is ready/)
    const { status, incidents, gauge } = connect(url!)
    stall(dir)
    startNode(t, [commandFile, 'kv', 'put', 'a', 'b', store])
    await until(async () => (await incidents()).length > 0, slowly)
    assert.deepEqual(
      (await incidents()).map(({ kind }) => kind),
      ['diskStalled'],
    )
    assert.equal(await status('/ready'), 503)
    assert.ok((await gauge('settee_disk_pending_seconds')) >= 10)
    resume()
    await until(async () => (await status('/ready')) === 200, slowly)
    assert.deepEqual(await incidents(), [])
  })
})
