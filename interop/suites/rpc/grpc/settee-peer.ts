/** The peer of `peer.ts` with Settee, in this process. */
import { once } from 'node:events'
import { findStatus, grpcError, type Status } from '@settee/grpc'
import { currentContext, isSetteeError, messageOf } from '@settee/kit'
import { createRpcClient, createRpcServer } from '../../../../packages/calls/rpc/src/index.ts'
import type { CallInfo, HandlersOf, RpcServer } from '../../../../packages/calls/rpc/src/index.ts'
import { createAdmission } from '../../../../packages/calls/rpc/test/support/tls.ts'
import { calledContract, servedContract } from './contract.ts'
import { failureMessage, joinTexts, type CallPlan, type Outcome, type Peer } from './peer.ts'

type Texts = Iterable<{ value: string }> | AsyncIterable<{ value: string }>

const statusByNumber: Readonly<Record<string, Status>> = { 5: 'NOT_FOUND', 14: 'UNAVAILABLE' }

export function createSetteePeer(): Peer {
  const events: string[] = []
  const servers: RpcServer[] = []
  let abort = new AbortController()
  return {
    async serve(tls) {
      const admission = tls && (await createAdmission(tls))
      const server = createRpcServer({ application: 'echo', admission })
      servers.push(server)
      server.serve(servedContract, createHandlers(events))
      await server.start()
      return server.address
    },
    call: (plan) => makeCall(plan, (abort = new AbortController()).signal),
    cancel: async () => abort.abort(),
    listEvents: async () => events,
    stop: async () => {
      await Promise.all(servers.map((server) => server.stop()))
    },
  }
}

function createHandlers(events: string[]): HandlersOf<typeof servedContract.methods> {
  async function answer(value: string, { attachments, signal }: CallInfo): Promise<string> {
    const [word, argument = ''] = value.split(':')
    if (word === 'fail') throw grpcError(statusByNumber[argument]!, failureMessage)
    if (word === 'deadline')
      return String(Math.round(currentContext().deadlineMs! - performance.now()))
    if (word === 'meta') {
      const text = attachments[argument] ?? ''
      return argument.endsWith('-bin') ? Buffer.from(text, 'base64').toString('hex') : text
    }
    if (word !== 'hang') return value
    events.push('hanging')
    if (!signal.aborted) await once(signal, 'abort')
    events.push('ended')
    throw signal.reason
  }
  async function* answerAll(texts: Texts, call: CallInfo) {
    for await (const { value } of texts) yield { value: await answer(value, call) }
  }
  return {
    Unary: async ({ value }, call) => ({ value: await answer(value, call) }),
    Split: (request, call) =>
      answerAll(
        request.value.split(' ').map((value) => ({ value })),
        call,
      ),
    Join: async (texts, call) => ({ value: await joinTexts(valuesOf(answerAll(texts, call))) }),
    Each: answerAll,
  }
}

async function* valuesOf(texts: Texts): AsyncGenerator<string> {
  for await (const { value } of texts) yield value
}

async function makeCall(plan: CallPlan, signal: AbortSignal): Promise<Outcome> {
  const { address, method, tls, timeoutMs = 30_000 } = plan
  const rpc = createRpcClient({
    application: 'caller',
    ...(!plan.isRefused && { connectWaitMs: timeoutMs }),
    ...(tls && { admission: await createAdmission(tls) }),
  })
  const url = `grpc://${address}${plan.isCompressed ? '?compression=gzip' : ''}`
  const echo = rpc.client(calledContract, { addresses: [url] })
  const entries = Object.entries(plan.metadata ?? {}).map(([name, value]) => [
    name,
    name.endsWith('-bin') ? Buffer.from(value, 'hex').toString('base64') : value,
  ])
  const options = { signal, timeoutMs, attachments: Object.fromEntries(entries) }
  const request = { value: plan.texts.join(' ') }
  const requests = (async function* () {
    for (const value of plan.texts) yield { value }
  })()
  const calls = {
    Missing: async () => [await echo.Missing(request, options)],
    Unary: async () => [await echo.Unary(request, options)],
    Split: () => echo.Split(request, options),
    Join: async () => [await echo.Join(requests, options)],
    Each: () => echo.Each(requests, options),
  }
  const texts: string[] = []
  try {
    for await (const { value } of await calls[method]()) texts.push(value)
    return { texts, status: 'OK', message: '' }
  } catch (error) {
    return {
      texts,
      status: findStatus(error) ?? statusOfOwnError(error),
      message: messageOf(error),
    }
  } finally {
    rpc.close()
  }
}

function statusOfOwnError(error: unknown): string {
  if (isSetteeError(error, 'SETTEE_RPC_CANCELLED')) return 'CANCELLED'
  if (isSetteeError(error, 'SETTEE_RPC_UNREACHABLE')) return 'UNAVAILABLE'
  throw error
}
