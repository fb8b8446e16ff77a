/** Makes the invocations of the runtime's application. Only a `Resiliency` policy repeats a call. */
import { currentContext, isSetteeError, longestTimerMs, SetteeError } from '@settee/kit/internal'
import { clientOptionsOf } from '@settee/rpc/internal/application'
import { badRequest } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { invokeWithPolicy, proxyWithPolicy } from '../resiliency/invocations.ts'
import { callContract } from './contract-call.ts'
import { contractOf, frameBytesFor, isAppId } from './contract.ts'
import type { Invocation, InvocationResponse, ProxyHead, ProxyResponse } from './contract.ts'
import { forwardedHeaders } from './headers.ts'
import type { InvokeRequest } from './interface.ts'
import { OwnRoutes, reservedAppId } from './own-routes.ts'
import { resolveId } from './resolve-id.ts'
import { receiveEvents } from './server-sent-events.ts'
import { invokeJoined } from './joined-invocations.ts'
import { Targets } from './targets.ts'

export class Caller {
  readonly ownRoutes: OwnRoutes = new OwnRoutes()
  readonly #runtime: BlockHost
  readonly #targets: Targets
  readonly #running = new Set<{ readonly id: string; readonly xid: string | undefined }>()

  constructor(runtime: BlockHost) {
    const options = clientOptionsOf(runtime.ctx)
    const maxFrameBytes = frameBytesFor(runtime.config.limits.maxBodyBytes, options.maxFrameBytes)
    this.#runtime = runtime
    this.#targets = new Targets({ ...options, maxFrameBytes })
  }

  /** For the application's own requests. The other blocks have their own retries. */
  invokeForApp(id: string, request: InvokeRequest): Promise<InvocationResponse> {
    const policy = this.#runtime.resiliency.forApp(resolveId(id, this.#runtime), request.path)
    if (policy.isEmpty || id === reservedAppId) return this.invoke(id, request)
    return invokeWithPolicy(policy, (timeoutMs) =>
      this.invoke(id, { ...request, timeoutMs: timeoutMs ?? request.timeoutMs }),
    )
  }

  /** As in Dapr, the header `dapr-stream` exempts a call from the policy. */
  proxyForApp(
    id: string,
    call: ProxiedCall,
    onResponse: (response: ProxyResponse) => unknown,
  ): Promise<void> {
    const policy = this.#runtime.resiliency.forApp(resolveId(id, this.#runtime), call.path)
    if (policy.isEmpty || call.headers['dapr-stream'] === 'true')
      return this.proxy(id, call, onResponse)
    const attempt: Parameters<typeof proxyWithPolicy>[2] = (messages, forward, timeout) => {
      const signal = timeout ? AbortSignal.any([call.signal, timeout]) : call.signal
      return this.proxy(id, { ...call, messages, signal }, forward)
    }
    return proxyWithPolicy(policy, call.messages, attempt, onResponse)
  }

  async invoke(name: string, request: InvokeRequest): Promise<InvocationResponse> {
    const id = resolveId(name, this.#runtime)
    const { appId, config } = this.#runtime
    const { timeoutMs = config.limits.appTimeoutMs, headers = {}, streamSignal, ...rest } = request
    const invocation = {
      method: 'POST',
      query: '',
      body: Buffer.alloc(0),
      ...rest,
      headers: forwardedHeaders(headers),
      callerId: appId,
    }
    if (id === reservedAppId) return this.ownRoutes.invoke(invocation)
    const options = { timeoutMs: Math.min(timeoutMs, longestTimerMs) }
    if (streamSignal !== undefined && isAppId(id))
      return this.#invokeForEvents(id, invocation, { ...options, signal: streamSignal })
    const call = { id, xid: currentContext().xid }
    this.#running.add(call)
    try {
      return await invokeJoined(this.#runtime.ctx, () =>
        isAppId(id)
          ? this.#targets.use(contractOf(id), (target) => target.invoke(invocation, options))
          : callContract(this.#targets, id, invocation, options.timeoutMs),
      )
    } catch (error) {
      throw explainFailure(error, id)
    } finally {
      this.#running.delete(call)
    }
  }

  /** The call counts as running until its last event. */
  #invokeForEvents(
    id: string,
    invocation: Invocation,
    limits: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<InvocationResponse> {
    const call = { id, xid: currentContext().xid }
    const { promise, resolve, reject } = Promise.withResolvers<InvocationResponse>()
    const onResponse = (response: InvocationResponse): void => {
      if (response.stream === undefined) this.#running.delete(call)
      resolve(response)
    }
    const options = { ...limits, clock: this.#runtime.ctx.clock, onResponse }
    this.#running.add(call)
    const receive = () =>
      this.#targets.use(contractOf(id), (target) => receiveEvents(target, invocation, options))
    invokeJoined(this.#runtime.ctx, receive)
      .finally(() => this.#running.delete(call))
      .catch((error: unknown) => reject(explainFailure(error, id)))
    return promise
  }

  findRunningCallee(xid: string): string | undefined {
    return this.#running.values().find((call) => call.xid === xid)?.id
  }

  /** Relays a gRPC call of any kind. It resolves after `onResponse` has got the outcome. */
  async proxy(
    name: string,
    { path, headers, messages, timeoutMs, signal }: ProxiedCall,
    onResponse: (response: ProxyResponse) => unknown,
  ): Promise<void> {
    const id = resolveId(name, this.#runtime)
    const head = { callerId: this.#runtime.appId, path, headers: forwardedHeaders(headers) }
    async function* listItems(): AsyncGenerator<ProxyHead | Uint8Array> {
      yield head
      yield* messages
    }
    const options = { signal, timeoutMs: timeoutMs > longestTimerMs ? Infinity : timeoutMs }
    const call = { id, xid: currentContext().xid }
    this.#running.add(call)
    try {
      if (!isAppId(id)) throw badRequest('dapr-app-id must be an app id')
      await invokeJoined(this.#runtime.ctx, () =>
        this.#targets.use(contractOf(id), async (target) => {
          for await (const response of target.proxy(listItems(), options))
            await onResponse(response)
        }),
      )
    } catch (error) {
      throw explainFailure(error, id)
    } finally {
      this.#running.delete(call)
    }
  }

  close(): void {
    this.#targets.close()
  }
}

interface ProxiedCall extends Required<Pick<InvokeRequest, 'path' | 'headers'>> {
  readonly messages: AsyncIterable<Uint8Array>
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/** As in Dapr, a failure has status 500 unless the request was refused, so no client repeats it. */
function explainFailure(error: unknown, id: string): unknown {
  if (!isSetteeError(error) || !error.code.startsWith('SETTEE_')) return error
  const { code, retryable, status = 500, details } = error
  const advice =
    code !== 'SETTEE_RPC_NO_PROVIDER'
      ? ''
      : isAppId(id)
        ? '; check the app id, and that the application runs with an app port'
        : "; an id with a dot or a colon names a contract, unless it ends with this runtime's NAMESPACE"
  const message = `failed to invoke ${JSON.stringify(id.slice(0, 200))}: ${error.message}${advice}`
  const options = status < 500 ? { status, details } : { status: 500 }
  return new SetteeError(code, retryable, message, { ...options, cause: error })
}
