/** A control plane in this process, HTTP upstreams, and sidecars as real processes. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Incident } from '@settee/boot'
import type { ApplicationView } from '@settee/config/internal/api'
import type { SidecarView } from '@settee/mesh/internal/api'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startSettee } from '../process.ts'

/** A configuration whose listener `web` forwards to `port`. `rest` continues the listeners. */
export function documentTo(port: number, rest = ''): string {
  return `upstreams:
  shop: {endpoints: ${port}, connectTimeoutMs: 20s}
listeners:
  web:
    address: 127.0.0.1:0
    to: shop
${rest}`
}

export async function startMesh(t: TestContext) {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const dir = createTemporaryFolder(stack)
  const plane = await startControlPlane(stack, createControlPlane())
  const { url } = plane

  async function serve(answer: string | RequestListener): Promise<number> {
    const server = createServer(typeof answer === 'string' ? (_, out) => out.end(answer) : answer)
    stack.defer(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  }

  function spawn(folder: string, ...flags: string[]) {
    const own = [
      `--config.copy-dir=${folder}`,
      `--upgrade-socket=${folder}.sock`,
      '--config.wait=50s',
    ]
    const args = ['mesh', 'run', '--name=shop', `--url=${url}`, ...own, ...flags]
    const running = startSettee(args, { cwd: dir, env: { XDG_STATE_HOME: dir } })
    stack.defer(async () => {
      running.child.kill('SIGKILL')
      await running.ended
    })
    return running
  }

  /** Sidecars with the same `folder` share the cache and the upgrade socket. */
  async function startSidecar(folder: string, ...flags: string[]) {
    const running = spawn(folder, ...flags)
    const [, address] = /web at ([\d.:]+)/.exec(await running.waitFor(/is ready.*\n/)) ?? []
    const get = async (path = '/') => (await fetch(`http://${address}${path}`)).text()
    return Object.assign(running, { address, get })
  }

  async function call<Answer>(path: string, body?: object): Promise<Answer> {
    const change = { method: 'POST', headers: { 'content-type': 'application/json' } }
    const request = body && { ...change, body: JSON.stringify({ by: 'ada', ...body }) }
    const response = await fetch(`${url}/api/v1/${path}`, request)
    assert.ok(response.ok, await response.clone().text())
    return (await response.json()) as Answer
  }

  return {
    dir,
    url,
    plane,
    serve,
    spawn,
    startSidecar,
    call,
    write: (name: string, text: string) => writeFileSync(join(dir, name), text),
    publish: (verb: 'set' | 'rollout', document: string | null, options = {}) =>
      call(`config/applications/shop/${verb}`, {
        values: { 'mesh.document': document },
        ...options,
      }),
    rollout: async () => (await call<ApplicationView>('config/applications/shop')).rollout!,
    incidents: async () =>
      (await call<Incident[]>('system/incidents')).filter(({ module }) => module === 'mesh'),
    async sidecars(): Promise<readonly SidecarView[]> {
      if ((await call<{ sidecars: [] }>('mesh/sidecars')).sidecars.length === 0) return []
      return (await call<{ sidecars: SidecarView[] }>('mesh/sidecars/shop')).sidecars
    },
  }
}

/** Calls each sidecar without a pause. The result stops that, and returns the distinct answers. */
export function keepCalling(
  sidecars: readonly { get(): Promise<string> }[],
): () => Promise<string[]> {
  const answers = new Set<string>()
  const stop = new AbortController()
  const loops = sidecars.map(async (sidecar) => {
    while (!stop.signal.aborted) answers.add(await sidecar.get())
  })
  const done = Promise.all(loops)
  done.catch(() => {})
  return async () => (stop.abort(), await done, [...answers].toSorted())
}
