/** The CPU time of a warm call to a function, in its pool and through the runtime's HTTP API. */
import { writeFileSync } from 'node:fs'
import { Agent, request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { fromAsync, measure, type Workload } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { cpuUsOf } from '@settee/bench/usage'
import { processLogger, systemClock } from '@settee/kit'
import { functionModule } from '@settee/test-support/wasm-function'
import type * as Functions from '@settee/wasm/internal/functions'
import { defaultLimits } from '../../../packages/sidecars/runtime/src/config/model.ts'
import { readFunctionSettings } from '../../../packages/sidecars/runtime/src/functions/options.ts'
import { body } from './calls.ts'
import { createFolder, startControlPlane, startRuntime, type Setup } from './processes.ts'

type Calls = Omit<Workload, 'inFlight'>

/** The first byte makes the module respond with the rest. */
const echoRequest = Buffer.concat([Buffer.from('e'), body])

export async function measureFunction(setup: Setup): Promise<void> {
  const { report, options, version } = setup
  const ours = { case: 'function call', system: 'settee', version, ours: true }
  const bare = { ...ours, system: 'worker round trip', version: process.version, ours: false }
  const systems = [
    { finding: ours, calls: await startPool(setup) },
    { finding: bare, calls: startWorker(setup) },
    { finding: { ...ours, case: 'function call over HTTP' }, calls: await startOverHttp(setup) },
  ]
  const all = await inTurns(systems, options, async ({ calls }, round) => {
    const warmUpMs = options.quick ? 300 : round === 0 ? 4000 : 200
    const load = { inFlight: 1, warmUpMs, durationMs: options.quick ? 500 : 1200 }
    const { opsPerCpuSecond: _, ...figures } = await measure({ ...calls, ...load }, options)
    return figures
  })
  for (const [{ finding }, rounds] of all) addRounds(report, { ...finding, figures: {} }, rounds)
}

function check(status: number | undefined, response: Buffer): void {
  if (status !== 200 || !body.equals(response))
    throw new Error(`a wrong response with the status ${status}: ${String(response)}`)
}

/** The pool of the installed package, with the limits of a component that sets none. */
async function startPool({ stack, project }: Setup): Promise<Calls> {
  const path = join(project, 'node_modules/settee/bundle/wasm/dist/functions/index.js')
  const { FunctionPool } = (await import(pathToFileURL(path).href)) as typeof Functions
  const name = 'echo'
  const metadata = new Map([['path', 'echo.wasm']])
  const { limits } = readFunctionSettings(
    { name, kind: 'function', type: 'wasm', version: 'v1', metadata, path: undefined },
    defaultLimits,
  )
  const serve = () => Promise.reject(new Error('the echo makes no host calls'))
  const pool = new FunctionPool({ name, limits, clock: systemClock, log: processLogger, serve })
  stack.defer(() => pool.stop())
  await pool.load(functionModule())
  const headers = [
    [':method', 'POST'],
    [':path', '/'],
  ] as const
  return {
    start: fromAsync(async () => {
      const response = await pool.call({ headers, body: echoRequest })
      check(response.status, response.body)
    }),
  }
}

/** It sends a string, which is cloned faster than a buffer. */
function startWorker({ stack }: Setup): Calls {
  const worker = new Worker(new URL('echo-worker.ts', import.meta.url))
  stack.defer(async () => {
    await worker.terminate()
  })
  const text = String(body)
  let finish: (error?: Error) => void
  worker.on('message', (echo) => finish(echo === text ? undefined : new Error('a wrong echo')))
  return {
    start(done) {
      finish = done
      worker.postMessage(text)
    },
  }
}

async function startOverHttp(setup: Setup): Promise<Calls> {
  const folder = createFolder(setup)
  writeFileSync(join(folder, 'echo.wasm'), functionModule())
  writeFileSync(
    join(folder, 'echo.yaml'),
    `apiVersion: dapr.io/v1alpha1
kind: Component
metadata: { name: echo }
spec: { type: function.wasm, version: v1, metadata: [{ name: path, value: echo.wasm }] }
`,
  )
  const { url } = await startControlPlane(setup)
  const { pid, api } = await startRuntime(setup, url, [
    '--app-id=shop',
    `--resources-path=${folder}`,
  ])
  const agent = setup.stack.adopt(new Agent({ keepAlive: true }), (one) => one.destroy())
  return {
    ownCpu: false,
    processes: [{ cpuUs: async () => cpuUsOf(pid) }],
    start: fromAsync(async () => {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request(`${api}/functions/echo`, { method: 'POST', agent }, resolve)
          .on('error', reject)
          .end(echoRequest)
      })
      check(response.statusCode, await buffer(response))
    }),
  }
}
