/**
 * Restate's server, which flushes its log by default, and two services behind the SDK's HTTP/2
 * endpoint. It runs in a network namespace, so all ports are free.
 */
import { once } from 'node:events'
import { Agent, request, type IncomingMessage } from 'node:http'
import { createServer } from 'node:http2'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { createEndpointHandler, object, workflow } from '@restatedev/restate-sdk'
import type { ObjectContext, WorkflowContext } from '@restatedev/restate-sdk'
import { launchServer } from '@settee/bench/launch'
import { isIsolated } from '@settee/interop/network'
import { until } from '@settee/test-support/until'
import { folder, serveApplication, stack, step } from '../../suites/workflow/application.ts'
import { modules, versionOfPeer } from './versions.ts'

if (!isIsolated()) throw new Error('Restate must run in a network namespace')

const ports = { node: 5122, ingress: 8080, admin: 9070, service: 9080 }
const program = join(modules, `@restatedev/restate-server-linux-${process.arch}/bin/restate-server`)
const serverPid = await launchServer(stack, ports.admin, [
  'env',
  'RESTATE_DISABLE_TELEMETRY=true',
  'RESTATE_LISTEN_MODE=tcp',
  'RESTATE_BIND_IP=127.0.0.1',
  `RESTATE_ADVERTISED_ADDRESS=http://127.0.0.1:${ports.node}`,
  program,
  `--base-dir=${folder}`,
  '--log-filter=error,octocrab=off',
  // With the default of 24, fewer workflows share a flush.
  '--default-num-partitions=1',
])

const three = workflow({
  name: 'three',
  handlers: {
    async run(ctx: WorkflowContext, input: number) {
      const first = await ctx.run('first', () => step(input))
      const second = await ctx.run('second', () => step(first))
      return ctx.run('third', () => step(second))
    },
  },
})
const counter = object({
  name: 'counter',
  handlers: {
    async add(ctx: ObjectContext, amount: number) {
      const sum = ((await ctx.get<number>('sum')) ?? 0) + amount
      ctx.set('sum', sum)
      return sum
    },
  },
})
// The default logger writes two lines for each workflow.
const endpoint = createServer(
  createEndpointHandler({ services: [three, counter], logger: () => {} }),
)
await once(endpoint.listen(ports.service, '127.0.0.1'), 'listening')

const agent = new Agent({ keepAlive: true })

/** `node:http` costs less than `fetch`, which Restate's own client uses. */
async function post(port: number, path: string, body: unknown): Promise<unknown> {
  const headers = { 'content-type': 'application/json' }
  const sent = request({ host: '127.0.0.1', port, path, method: 'POST', headers, agent })
  const [response] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage]
  const answer = await text(response)
  if (response.statusCode! >= 300) throw new Error(`Restate answers ${path} with ${answer}`)
  return JSON.parse(answer)
}

const run = (input: number): Promise<unknown> => post(ports.ingress, `/three/w${input}/run`, input)
const deployment = { uri: `http://127.0.0.1:${ports.service}` }
const polling = { intervalMs: 200 }
await until(() => post(ports.admin, '/deployments', deployment).catch(() => false), polling)
await until(() => run(-1).catch(() => false), polling)

serveApplication({
  version: `${versionOfPeer('@restatedev/restate-server')}, SDK ${versionOfPeer('@restatedev/restate-sdk')}`,
  serverPid,
  addToCounter: (id, amount) => post(ports.ingress, `/counter/${id}/add`, amount),
  variants: [{ system: 'Restate', run }],
})
