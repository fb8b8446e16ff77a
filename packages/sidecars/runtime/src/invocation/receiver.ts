/** Receives the invocations of other applications, on an RPC port that is in the registry. */
import { currentContext, isSetteeError } from '@settee/kit/internal'
import { createRpcServer, type RpcServer } from '@settee/rpc/internal'
import { markDeclined, serverOptionsOf } from '@settee/rpc/internal/application'
import type { AppChannel } from '../application/channel.ts'
import { badOption, badRequest, runtimeError } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { contractOf, frameBytesFor, isAppId } from './contract.ts'
import type { InvocationResponse, ProxyHead, ProxyResponse } from './contract.ts'
import { deliver, relay } from './delivery.ts'
import { sendEvents } from './server-sent-events.ts'
import { forwardedHeaders } from './headers.ts'
import type { IncomingInvocation, Interceptor } from './interface.ts'
import { joinInvocation } from './joined-invocations.ts'
import { reservedAppId } from './own-routes.ts'
import { mayActAsPost, normalizePath, ReservedPaths } from './paths.ts'

/** The services through which Dapr and Layotto deliver messages and jobs. */
const callbackService = /^\/(dapr|spec)\.proto\./i

export class Receiver {
  readonly reserved: ReservedPaths = new ReservedPaths()
  readonly reservedForPost: ReservedPaths = new ReservedPaths()
  readonly interceptors: Interceptor[] = []
  readonly #runtime: BlockHost
  readonly #server: RpcServer
  readonly #ids = new Set<string>()
  #isOpen = false

  constructor(runtime: BlockHost) {
    const options = serverOptionsOf(runtime.ctx)
    const { limits } = runtime.config
    this.#runtime = runtime
    this.#server = createRpcServer({
      ...options,
      drainLimitMs: limits.drainTimeoutMs,
      maxFrameBytes: frameBytesFor(limits.maxBodyBytes, options.maxFrameBytes),
    })
    for (const path of ['/dapr/*', '/job/*']) this.reserved.add(path)
    if (runtime.app !== undefined) this.serve(runtime.appId)
  }

  serve(id: string): void {
    if (!isAppId(id))
      throw badOption(`no application could invoke "${id}"; use only letters, digits, "-" and "_"`)
    if (id === reservedAppId)
      throw badOption(`the id "${id}" is reserved for the runtime's own routes; choose another`)
    if (this.#ids.has(id)) return
    this.#ids.add(id)
    this.#server.serve(contractOf(id), {
      invoke: (invocation) => this.#intercept(this.#admit(invocation, id), 0),
      invokeForEvents: (invocation, { signal }) =>
        sendEvents(() => this.#intercept(this.#admit(invocation, id), 0, signal), signal),
      proxy: (items, { signal }) => this.#proxy(items, id, signal),
    })
    if (this.#isOpen) this.#server.start().catch(this.#runtime.ctx.fail)
  }

  /** A runtime that serves no id has no RPC port. */
  async open(): Promise<void> {
    this.#isOpen = true
    if (this.#ids.size > 0) await this.#server.start()
  }

  /** Leaves the registry, and waits for the running invocations. */
  async close(): Promise<void> {
    this.#isOpen = false
    await this.#server.stop()
  }

  #admit<Request extends ProxyHead>(request: Request, calleeId: string) {
    const path = normalizePath(request.path)
    if (calleeId === this.#runtime.appId) this.reserved.check(path, calleeId)
    if (calleeId === this.#runtime.appId && mayActAsPost(request))
      this.reservedForPost.check(path, calleeId)
    const { caller } = currentContext()
    const headers = {
      ...forwardedHeaders(request.headers),
      'dapr-caller-app-id': request.callerId,
      'dapr-callee-app-id': calleeId,
      // Unlike the caller's app id, which it reports itself.
      ...(caller && { 'settee-verified-caller': encodeURI(caller.name) }),
    }
    return { ...request, calleeId, path, headers }
  }

  async #intercept(
    invocation: IncomingInvocation,
    index: number,
    streamSignal?: AbortSignal,
  ): Promise<InvocationResponse> {
    const interceptor = this.interceptors[index]
    if (interceptor !== undefined)
      return interceptor(invocation, (passed) => this.#intercept(passed, index + 1, streamSignal))
    const timeoutMs = Math.min(this.#runtime.config.limits.appTimeoutMs, this.#remainingMs())
    const app = this.#applicationOf(invocation.calleeId)
    const end = joinInvocation(this.#runtime.ctx)
    let response: InvocationResponse
    try {
      response = await deliver(app, invocation, timeoutMs, streamSignal).catch(decline)
    } catch (error) {
      await end({ error })
      throw error
    }
    await end({ hasFailed: response.status >= 400 })
    return response
  }

  async *#proxy(
    items: AsyncIterable<ProxyHead | Uint8Array>,
    calleeId: string,
    signal: AbortSignal,
  ): AsyncGenerator<ProxyResponse> {
    const iterator = items[Symbol.asyncIterator]()
    const { path, headers } = this.#admit((await iterator.next()).value as ProxyHead, calleeId)
    if (!/^\/[\w.]+\/\w+$/.test(path))
      throw badRequest(`${JSON.stringify(path.slice(0, 200))} is not the path of a gRPC method`)
    if (callbackService.test(path))
      throw runtimeError(
        'SETTEE_RUNTIME_FORBIDDEN',
        `only the runtime of "${calleeId}" may call ${path}`,
      )
    const app = this.#applicationOf(calleeId)
    if (app.address.protocol !== 'grpc')
      throw badRequest(`"${calleeId}" speaks HTTP, so it has no gRPC methods; use InvokeService`)
    const messages = { [Symbol.asyncIterator]: () => iterator as AsyncIterator<Uint8Array> }
    const responses = relay(app.stream(path, headers, this.#remainingMs()), path, messages, signal)
    let end: ReturnType<typeof joinInvocation> | undefined = joinInvocation(this.#runtime.ctx)
    try {
      for await (const response of responses) {
        if ('status' in response) {
          const ending = end?.({ hasFailed: response.status !== 'OK' })
          end = undefined
          await ending
        }
        yield response
      }
    } finally {
      await end?.({ hasFailed: true })
    }
  }

  /** Returns the time until the caller's deadline; Infinity if it has none. */
  #remainingMs(): number {
    const { deadlineMs = Infinity } = currentContext()
    return Math.max(1, Math.ceil(deadlineMs - this.#runtime.ctx.clock.monotonic()))
  }

  #applicationOf(calleeId: string): AppChannel {
    const { app, appId } = this.#runtime
    if (app !== undefined && calleeId === appId) return app
    throw runtimeError(
      'SETTEE_RUNTIME_NOT_FOUND',
      `no application serves this call of "${calleeId}"`,
    )
  }
}

/** Lets the caller try another replica if the application has received nothing. */
function decline(error: unknown): never {
  throw isSetteeError(error, 'SETTEE_RUNTIME_APP_UNREACHABLE') ? markDeclined(error) : error
}
