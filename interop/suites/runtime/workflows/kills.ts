/** A Python workflow runs 200 times while its worker, its runtime and the control plane are killed. */
import assert from 'node:assert/strict'
import { freePort } from '@settee/databases/free-port'
import { eventually, type Report } from '@settee/interop/report'
import { startProcess, type TestProcess } from '@settee/test-support/process'
import { createFolder, settee } from '../processes.ts'
import { installPython } from './sdks.ts'

const workflowCount = 200
const timeoutMs = 180_000
/** Each process is killed twice, after the start with this number. */
const victims = new Map([
  [25, 'worker'],
  [55, 'runtime'],
  [85, 'server'],
  [115, 'runtime'],
  [145, 'worker'],
  [175, 'server'],
] as const)

type Role = 'server' | 'runtime' | 'worker'

export const build = installPython

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { url, api, restart } = await startProcesses(stack)
  const ids = Array.from({ length: workflowCount }, (_, number) => `batch-${number}`)
  /** Repeats a request until one of these statuses answers it. */
  async function send(
    path: string,
    body: number | undefined,
    ...statuses: number[]
  ): Promise<string> {
    let text = ''
    const request = body === undefined ? {} : { method: 'POST', body: String(body) }
    const isAnswered = async (): Promise<boolean> => {
      const response = await fetch(`${api}/workflows/dapr/${path}`, request)
      text = await response.text()
      return statuses.includes(response.status)
    }
    await eventually(`${path} is answered`, () => isAnswered().catch(() => false), timeoutMs)
    return text
  }
  const startedMs = performance.now()
  for (const [number, id] of ids.entries()) {
    await send(`batch/start?instanceID=${id}`, number, 202, 409)
    // Half of the events come early, and the others after all kills.
    if (number % 2 === 0) await send(`${id}/raiseEvent/bonus`, 1000 * number, 202)
    const victim = victims.get(number as never)
    if (victim !== undefined) await restart(victim)
  }
  for (const [number, id] of ids.entries())
    if (number % 2 === 1) await send(`${id}/raiseEvent/bonus`, 1000 * number, 202)
  for (const [number, id] of ids.entries()) {
    let state = { runtimeStatus: '', properties: {} as Record<string, string> }
    const hasEnded = async (): Promise<boolean> => {
      state = JSON.parse(await send(id, undefined, 200)) as typeof state
      return !['PENDING', 'RUNNING'].includes(state.runtimeStatus)
    }
    await eventually(`${id} ends`, hasEnded, timeoutMs)
    assert.equal(
      state.properties['dapr.workflow.output'],
      String(1005 * number + 16),
      JSON.stringify(state),
    )
  }
  const runs = await listRuns(url)
  assert.deepEqual(runs.toSorted(), ids.map((id) => `${id} succeeded 6`).toSorted())
  report.pass(
    `${workflowCount} workflows end once, with the right result, despite ${victims.size} kills`,
    performance.now() - startedMs,
  )
}

/** Returns the id, the status and the number of steps of every run that an operator can see. */
async function listRuns(url: string): Promise<string[]> {
  const response = await fetch(`${url}/api/v1/workflow/workflows?workflow=dapr:python&limit=500`)
  const text = await response.text()
  assert.ok(response.ok, text)
  const { items } = JSON.parse(text) as {
    items: { id: string; status: string; stepCount: number }[]
  }
  return items.map(({ id, status, stepCount }) => `${id} ${status} ${stepCount}`)
}

async function startProcesses(stack: AsyncDisposableStack) {
  const { appId, command } = await installPython()
  const [port, httpPort, grpcPort] = [await freePort(), await freePort(), await freePort()]
  const url = `http://127.0.0.1:${port}`
  const anyPorts = ['tx', 'registry', 'observe', 'cluster'].map((name) => `--${name}.port=0`)
  const ports = [`--http-port=${httpPort}`, `--grpc-port=${grpcPort}`]
  const commands: Record<Role, readonly string[]> = {
    server: [
      process.execPath,
      ...settee,
      'server',
      `--data=${createFolder(stack)}`,
      `--http.port=${port}`,
      ...anyPorts,
    ],
    runtime: [
      process.execPath,
      ...settee,
      'runtime',
      'run',
      `--url=${url}`,
      `--app-id=${appId}`,
      `--config.copy-dir=${createFolder(stack)}`,
      ...ports,
    ],
    worker: ['env', `DAPR_GRPC_PORT=${grpcPort}`, ...command],
  }
  const api = `http://127.0.0.1:${httpPort}/v1.0`
  const processes = new Map<Role, TestProcess>()
  async function restart(role: Role): Promise<void> {
    await processes.get(role)?.kill()
    const [program, ...words] = commands[role]
    const started = startProcess(stack, program!, words, { stdio: 'pipe' })
    processes.set(role, started)
    if (role === 'worker') {
      await started.waitFor(/"ready"/)
      return
    }
    const isReady = () =>
      fetch(role === 'server' ? `${url}/ready` : `${api}/healthz`).then(
        ({ ok }) => ok,
        () => false,
      )
    await eventually(`the ${role} is ready`, isReady, timeoutMs)
  }
  for (const role of ['server', 'runtime', 'worker'] as const) await restart(role)
  return { url, api, restart }
}
