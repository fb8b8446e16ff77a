/** Rolling restarts of two providers under load, without retries and without a registry. */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { eventually } from '@settee/interop/report'
import { disconnectJava, listJavaExecutions, urlOf, type Fixture } from './fixture.ts'
import { startProvider, stockContract } from './services.ts'

const maxCalls = 200_000
/** A provider counts as serving after so many executions. */
const minExecutions = 50
const timeoutMs = 180_000

function assertRunOnce(ids: readonly string[], succeeded: number): string {
  assert.equal(new Set(ids).size, ids.length, 'a call ran twice')
  assert.equal(ids.length, succeeded)
  return `${succeeded} calls`
}

export async function checkSetteeRestart({ checks, jvm }: Fixture): Promise<void> {
  const restart = async (): Promise<string> => {
    await using stack = new AsyncDisposableStack()
    const providers = [await startProvider(), await startProvider()]
    stack.defer(async () => {
      await Promise.all(providers.map(({ server }) => server.stop()))
    })
    const ports = providers.map(({ port }) => port)
    // By default, Dubbo tries to reconnect only once a minute.
    const reconnects = { heartbeat: '1000', 'dubbo.application.least-reconnect-duration': '200' }
    const parameters = { retries: '0', 'heartbeat.timeout': '6000', ...reconnects }
    await jvm.request('startLoad', { reference: { ports, parameters }, maxCalls })
    const whenServing = () =>
      eventually('calls', () => providers.every((one) => one.executions.length > minExecutions))
    let result
    try {
      await whenServing()
      for (const { server, port } of providers.slice()) {
        await server.stop()
        providers.push(await startProvider({ port }))
        await whenServing()
      }
    } finally {
      result = await jvm.request('stopLoad')
      await disconnectJava(jvm, ports[0]!)
    }
    assert.deepEqual(result['failures'], [])
    const ids = providers.flatMap(({ executions }) => executions)
    return assertRunOnce(ids, Number(result['succeeded']))
  }
  await checks.check('a rolling restart fails no call', restart, timeoutMs)
}

export async function checkJavaRestart({ checks, jvm, rpc }: Fixture): Promise<void> {
  const restart = async (): Promise<string> => {
    // Dubbo 3.2 prefers fastjson2, and writes its events in it.
    const configurations = [{}, { preferSerialization: 'fastjson2,hessian2' }]
    const ports: number[] = []
    for (const one of configurations)
      ports.push(Number((await jvm.request('provide', one))['port']))
    const stock = rpc.client(stockContract, { addresses: ports.map(urlOf) })
    const failures: unknown[] = []
    const load = { lastId: 0, isStopped: false }
    const callers = Array.from({ length: 4 }, async () => {
      while (!load.isStopped && load.lastId < maxCalls && failures.length < 20) {
        const call = stock.record(`call-${++load.lastId}`, { timeoutMs: 20_000 })
        await Promise.all([call.catch((error: unknown) => failures.push(error)), pause(5)])
      }
    })
    const list = async (port: number) =>
      (await listJavaExecutions(jvm)).filter((entry) => entry.startsWith(`${port} `))
    const whenServing = async (port: number): Promise<void> => {
      const target = (await list(port)).length + minExecutions
      await eventually('calls', async () => (await list(port)).length > target, 60_000)
    }
    try {
      for (const port of ports) await whenServing(port)
      for (const [index, port] of ports.entries()) {
        await jvm.request('shutDown', { port })
        await jvm.request('provide', { ...configurations[index], port })
        await whenServing(port)
      }
    } finally {
      load.isStopped = true
      await Promise.all(callers)
    }
    assert.deepEqual(failures, [])
    const entries = (await Promise.all(ports.map(list))).flat()
    return assertRunOnce(
      entries.map((entry) => entry.split(' ')[1]!),
      load.lastId,
    )
  }
  await checks.check('a rolling restart fails no call', restart, timeoutMs)
}
