/** Runs the real command with `--workers`, in front of the upstreams of the upgrade tests. */
import assert from 'node:assert/strict'
import { createServer, get } from 'node:http'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { Traffic } from './upgrade-traffic.ts'
import type { SidecarStatus } from '../../src/sidecar.ts'
import { createFolder } from './config-folder.ts'
import { listenFor } from './sidecar.ts'

export const patience = { timeoutMs: 60_000 }
const filter = `import { threadId } from 'node:worker_threads'
export function createFilter({ badThread }, log) {
  if (threadId === badThread) throw new Error('not in this thread')
  return { onRequest({ path }) {
    if (path === '/crash') setImmediate(() => { throw new Error('a bug in a filter') })
    if (path !== '/thread') return undefined
    log.warn('a line of thread ' + threadId)
    return { message: 'thread ' + threadId }
  } }
}`

/** Each request has its own connection, so that the threads get them in turn. */
export function ask(address: string, path: string): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    get(`http://${address}${path}`, { agent: false }, (response) =>
      resolve(text(response).then((body) => ({ status: response.statusCode!, body }))),
    ).on('error', reject)
  })
}

export async function setUpWorkers(t: TestContext) {
  const { dir, write } = createFolder(t)
  const traffic = await new Traffic().listen()
  t.after(() => traffic[Symbol.dispose]())
  let exported = ''
  const web = await listenFor(
    t,
    createServer((request, response) => {
      request.on('data', (bytes: Buffer) => (exported += bytes.toString('latin1')))
      request.on('end', () => response.end())
    }),
  )
  write('filter.mjs', filter)
  const configure = ({ badThread = -1, ...rest }: Record<string, unknown> = {}): string => {
    const routes = [
      ...['a', 'b'].map((name) => ({ name, path: `/${name}`, to: 'web' })),
      ...['bolt', 'dubbo'].map((to) => ({ name: to, protocols: to, to })),
      { name: 'http1', to: 'http1' },
    ]
    const filters = [{ module: './filter.mjs', options: { badThread } }]
    const upstreams = Object.entries({ ...traffic.upstreams, web }).map(([name, endpoints]) => [
      name,
      { endpoints, connectTimeoutMs: 60_000 },
    ])
    const flow = [
      { resource: 'a', grade: 0, count: 0 },
      { resource: 'bolt', count: 1e6 },
      { resource: 'http1', count: 1e6 },
    ]
    const document = {
      listeners: { main: { address: '127.0.0.1:0', filters, routes } },
      upstreams: Object.fromEntries(upstreams) as object,
      limits: { headTimeoutMs: 60_000, drainTimeoutMs: 120_000 },
      rules: { flow },
      accessLog: ['stdout', 'access.log'].map((to) => ({ to, fields: ['route', 'status'] })),
    }
    return write('mesh.json', JSON.stringify({ ...document, ...rest }))
  }
  const own = [configure(), '--upgrade-socket=socket', '--upgrade-timeout=60s', '--check-every=0']
  const env = {
    ...process.env,
    XDG_STATE_HOME: dir,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${web}/v1/traces`,
  }
  const run = (flags: string[], nodeFlags: string[] = []) => {
    const words = ['mesh', 'run', ...own, '--metrics-address=127.0.0.1:0', ...flags]
    const one = startNode(t, [...nodeFlags, commandFile, ...words], { cwd: dir, env })
    return Object.assign(one, { exitCode: one.ended.then(({ code }) => code) })
  }
  const start = async (...flags: string[]) => {
    const one = run(flags)
    const [, address = '', monitor = ''] = await until(() => {
      assert.equal(one.child.exitCode, null, one.output)
      return /main at ([\d.:]+), metrics at http:..([\d.:]+)/.exec(one.output)
    }, patience)
    traffic.port = Number(address.split(':')[1])
    const status = async () => JSON.parse((await ask(monitor, '/status')).body) as SidecarStatus
    return Object.assign(one, { address, monitor, status })
  }
  return { dir, traffic, configure, run, start, readExported: () => exported }
}
