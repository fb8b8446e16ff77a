/** Calls of all four kinds between Settee and two other implementations of gRPC, in both directions. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { installPip } from '@settee/interop/install'
import { startProgram, textIn, type JavaProgram } from '@settee/interop/java'
import { eventually, type CheckGroup, type Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { createTls } from '../../../../packages/calls/rpc/test/support/tls.ts'
import { checkProtoCall } from '../contract/rpc-call.ts'
import { createGrpcJsPeer } from './grpc-js-peer.ts'
import { failureMessage, type CallPlan, type Outcome, type Peer } from './peer.ts'
import { checkRestarts } from './restarts.ts'
import { createSetteePeer } from './settee-peer.ts'

const target = join(import.meta.dirname, '../../../target/rpc')
const grpcioVersion = '1.86.0'
const methods = ['Unary', 'Split', 'Join', 'Each'] as const

export function build(): Promise<string> {
  const packages = ['grpcio', 'grpcio-health-checking'].map((name) => `${name}==${grpcioVersion}`)
  return installPip(target, ...packages)
}

export async function runTestSet(report: Report, { all }: TestSetOptions): Promise<void> {
  const words = [join(import.meta.dirname, 'python-peer.py'), await build()]
  const python = await startProgram('python3', ['-X', 'utf8', ...words], join(target, 'grpcio.log'))
  const peers = { 'grpc-js': createGrpcJsPeer(), grpcio: controlPython(python) }
  const settee = createSetteePeer()
  const manifest = createRequire(import.meta.url)('@grpc/grpc-js/package.json') as {
    version: string
  }
  report.peer('@grpc/grpc-js', manifest.version)
  report.peer('grpcio', grpcioVersion)
  try {
    for (const [name, peer] of Object.entries(peers)) {
      await checkCalls(report.group(`${name} calls Settee`), peer, settee)
      await checkCalls(report.group(`Settee calls ${name}`), settee, peer)
      if (all)
        await report
          .group(`Settee calls ${name}`)
          .check('heartbeats', () => checkHeartbeats(settee, peer))
    }
    await checkProtoCall(report.group('Settee calls grpcio'), await peers.grpcio.serve())
    await report.group('grpcio calls Settee').check('health', () => checkHealth(python))
    await report.group('grpc-js calls Settee').check('a rolling restart', checkRestarts)
  } finally {
    await Promise.all([settee, ...Object.values(peers)].map((peer) => peer.stop()))
  }
}

function controlPython(program: JavaProgram): Peer {
  return {
    serve: async (tls) => textIn(await program.request('serve', tls && { tls }), 'address'),
    call: async (plan) => (await program.request('call', plan)) as unknown as Outcome,
    cancel: async () => {
      await program.request('cancel')
    },
    listEvents: async () => (await program.request('listEvents'))['events'] as string[],
    stop: () => program.stop(),
  }
}

async function checkCalls(group: CheckGroup, caller: Peer, provider: Peer): Promise<void> {
  const address = await provider.serve()
  const call = (method: CallPlan['method'], texts: string[], more: Partial<CallPlan> = {}) =>
    caller.call({ address, method, texts, ...more })
  const checkEcho = async (texts: string[], more: Partial<CallPlan> = {}): Promise<void> => {
    for (const method of methods) {
      const outcome = await call(method, texts, more)
      const expected = method === 'Split' || method === 'Each' ? texts : [texts.join(' ')]
      assert.deepEqual(
        [method, outcome.status, outcome.texts],
        [method, 'OK', expected],
        outcome.message,
      )
    }
  }
  const large = ['x'.repeat(1_000_000), '大'.repeat(300_000)]
  await group.check('all four kinds', () => checkEcho(['a', '你好', '', '😀']))
  await group.check('1,000 items', () =>
    checkEcho(Array.from({ length: 1000 }, (_, index) => String(index))),
  )
  await group.check('large messages', () => checkEcho(large))
  await group.check('gzip', () => checkEcho(large, { isCompressed: true }))
  await group.check('statuses', async () => {
    for (const [method, texts, received, status] of [
      ['Unary', ['fail:5'], [], 'NOT_FOUND'],
      ['Split', ['a', 'fail:5'], ['a'], 'NOT_FOUND'],
      ['Join', ['a', 'fail:5', 'b'], [], 'NOT_FOUND'],
      ['Each', ['a', 'fail:14', 'b'], ['a'], 'UNAVAILABLE'],
    ] as const) {
      const outcome = await call(method, [...texts])
      assert.deepEqual([outcome.texts, outcome.status], [received, status])
      assert.ok(outcome.message.includes(failureMessage), outcome.message)
    }
    assert.equal((await call('Missing', [''])).status, 'UNIMPLEMENTED')
  })
  await group.check('metadata and the remaining time', async () => {
    const more = { metadata: { tenant: 'a b', 'key-bin': '00ff10ee' }, timeoutMs: 50_000 }
    const { texts } = await call('Each', ['meta:tenant', 'meta:key-bin', 'deadline'], more)
    assert.deepEqual(texts.slice(0, 2), ['a b', '00ff10ee'])
    assert.ok(Number(texts[2]) > 10_000 && Number(texts[2]) < 51_000, texts.join())
  })
  await checkEnds(group, caller, provider, address)
  await group.check('TLS with client certificates', async () => {
    const tls = createTls()
    const secureAddress = await provider.serve(tls)
    await checkEcho(['a', ...large], { address: secureAddress, tls })
    const stranger = createTls()
    const strangers = [{ tls: { ...stranger, ca: stranger.ca + tls.ca } }, {}]
    const refusals = strangers.map((more) =>
      call('Unary', ['a'], { address: secureAddress, isRefused: true, ...more }),
    )
    for (const { status } of await Promise.all(refusals)) assert.equal(status, 'UNAVAILABLE')
  })
}

async function checkEnds(
  group: CheckGroup,
  caller: Peer,
  provider: Peer,
  address: string,
): Promise<void> {
  const count = async (event: string): Promise<number> =>
    (await provider.listEvents()).filter((one) => one === event).length
  const waitForHandlers = (): Promise<void> =>
    eventually(
      'the end of the handlers',
      async () => (await count('ended')) === (await count('hanging')),
    )
  await group.check('cancellation', async () => {
    for (const method of methods) {
      const earlierCount = await count('hanging')
      const outcome = caller.call({ address, method, texts: ['hang'] })
      await eventually('the handler', async () => (await count('hanging')) > earlierCount)
      await caller.cancel()
      assert.equal((await outcome).status, 'CANCELLED')
      await waitForHandlers()
    }
  })
  await group.check('deadlines', async () => {
    const calls = methods.map((method) =>
      caller.call({ address, method, texts: ['hang'], timeoutMs: 700 }),
    )
    for (const { status } of await Promise.all(calls)) assert.equal(status, 'DEADLINE_EXCEEDED')
    await waitForHandlers()
  })
}

/** A server of gRPC would disconnect after three pings, and Settee checks a provider each second. */
async function checkHeartbeats(settee: Peer, provider: Peer): Promise<void> {
  const plan = { address: await provider.serve(), texts: ['hang'], timeoutMs: 6000 }
  const { status, message } = await settee.call({ ...plan, method: 'Split' })
  assert.equal(status, 'DEADLINE_EXCEEDED', message)
}

async function checkHealth(python: JavaProgram): Promise<void> {
  const settee = createSetteePeer()
  try {
    const address = await settee.serve()
    const watch = async (service: string) =>
      (await python.request('watchHealth', { address, service }))['states']
    assert.deepEqual(await watch('interop.Other'), ['NOT_FOUND'])
    const states = watch('interop.Echo')
    await eventually('the watch', async () =>
      (await controlPython(python).listEvents()).includes('watching'),
    )
    await settee.stop()
    assert.deepEqual(await states, ['SERVING', 'SERVING', 'NOT_SERVING', 'UNAVAILABLE'])
  } finally {
    await settee.stop()
  }
}
