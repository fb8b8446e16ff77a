/// <reference lib="dom" />
/** A web page in a real Chromium tries the APIs that listen on its visitor's loopback. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '../../src/index.ts'
import { openTestBrowser } from '../support/browser.ts'

test('a web page cannot use the runtime, the sidecar or the console', async (t) => {
  const { url } = await startControlPlane(t, createControlPlane())
  const dir = createTemporaryFolder(t)
  const [runtimePort, sidecarPort] = [await freePort(), await freePort()]
  writeFileSync(
    join(dir, 'sidecar.yaml'),
    `listeners: { out: { address: "127.0.0.1:${await freePort()}", to: providers } }
upstreams: { providers: registry }
application: { outbound: out, api: "127.0.0.1:${sidecarPort}" }`,
  )
  const flags = [
    `--url=${url}`,
    `--http-port=${runtimePort}`,
    '--grpc-port=0',
    '--mesh.file=sidecar.yaml',
  ]
  const runtime = startNode(t, [commandFile, 'runtime', 'run', '--app-id=shop', ...flags], {
    cwd: dir,
    env: { ...process.env, XDG_STATE_HOME: dir },
  })
  const site = createServer((_, response) => response.end('a page')).listen(0, '127.0.0.1')
  t.after(() => site.close().closeAllConnections())
  const [browser] = await Promise.all([
    openTestBrowser(),
    once(site, 'listening'),
    runtime.waitFor(/serves HTTP/, 'output'),
  ])
  t.after(() => browser.close())
  const page = await browser.openPage()
  const session = await page.context().newCDPSession(page)
  await session.send('Network.enable')

  // Chromium reports a request and its status from different processes, in either order.
  const requestIds = new Map<string, string>()
  const statuses = new Map<string | undefined, number>()
  session.on('Network.requestWillBeSent', ({ request, requestId }) => {
    requestIds.set(`${request.method} ${request.url}`, requestId)
  })
  session.on('Network.responseReceivedExtraInfo', ({ requestId, statusCode }) => {
    statuses.set(requestId, statusCode)
  })

  /** Resolves with the status on the wire, which a page of another origin cannot see. */
  async function send(target: string, method: string): Promise<number> {
    await page.evaluate(
      ([address, verb]) => fetch(address, { method: verb, mode: 'no-cors' }).then(String, String),
      [target, method] as const,
    )
    const request = `${method} ${target}`
    return until(() => statuses.get(requestIds.get(request)), { what: `the status of ${request}` })
  }

  const apis = [
    [runtimePort, '/v1.0/state/statestore/card', '/v1.0/shutdown'],
    [sidecarPort, '/status', '/drain'],
    [new URL(url).port, '/api/v1/runtime/runtimes', '/api/v1/runtime/runtimes'],
  ] as const
  await page.goto(`http://page.example:${(site.address() as AddressInfo).port}/`)
  for (const [port, readPath, writePath] of apis) {
    assert.ok((await fetch(`http://127.0.0.1:${port}${readPath}`)).ok, readPath)
    for (const host of ['127.0.0.1', 'localhost', 'page.example']) {
      assert.equal(await send(`http://${host}:${port}${readPath}`, 'GET'), 403, host + readPath)
      assert.equal(await send(`http://${host}:${port}${writePath}`, 'POST'), 403, host + writePath)
    }
  }
  // After DNS rebinding, the page has the origin of the API, and could read the responses.
  for (const [port, readPath] of apis) {
    const response = await page.goto(`http://page.example:${port}${readPath}`)
    assert.equal(response!.status(), 403, readPath)
  }
})
