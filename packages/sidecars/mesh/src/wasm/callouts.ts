/** `proxy_http_call`: a filter's own HTTP/1.1 requests to the upstreams that its entry names. */
import type { BodySink, Head } from '@settee/http1/internal'
import {
  bufferTypes,
  checkHeader,
  decodePairs,
  HeaderList,
  HostCallError,
} from '@settee/wasm/internal/host'
import { hostStatus, mapTypes } from '@settee/wasm/internal/host'
import type {
  HeaderPair,
  HostCalls,
  HostContext,
  ProxyWasmInstance,
} from '@settee/wasm/internal/host'
import { defaultRetry, type ListenerConfig } from '../config/model.ts'
import { quote, type Cause, type Failure } from '../core/failure.ts'
import { hostOf } from '../core/http-target.ts'
import { credentialHeaders, namesConnectionScheme } from '../core/sign-in.ts'
import { formatFields, readResponseFields, writeChunk } from '../http1/output.ts'
import { poolOf, type Receiver, type UpstreamConnection } from '../http1/pool.ts'
import { Exchange } from '../proxy/exchange.ts'
import { ListenerState } from '../proxy/listener-state.ts'
import { serverOf } from '../proxy/protocols.ts'
import { Route, RouteStatistics } from '../proxy/route.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Upstream } from '../upstream/upstream.ts'
import type { FilterHost } from './filter-host.ts'
import { withoutFraming } from './header-lists.ts'

interface Call {
  readonly headers: HeaderList
  readonly body: Buffer
  readonly trailers: readonly HeaderPair[]
  readonly maxResponseBytes: number
  onResult(result: CallResult): void
}

interface CallResult {
  readonly headers: readonly HeaderPair[]
  readonly body: Buffer
  readonly trailers: readonly HeaderPair[]
}

export class Callouts {
  readonly #filter: FilterHost
  /** By the name of the upstream, a listener without filters whose only route leads there. */
  readonly #listeners = new Map<string, ListenerState>()
  readonly #activation = Promise.withResolvers<void>()
  #lastToken = 0

  constructor(filter: FilterHost) {
    this.#filter = filter
  }

  activate(config: ListenerConfig, upstreams: ReadonlyMap<string, Upstream>): void {
    const { runtime } = this.#filter
    for (const upstream of this.#filter.config.upstreams) {
      const name = `${this.#filter.name}/${upstream}`
      const to = [{ upstream, weight: 1 }]
      const route = { name, match: {}, to, timeoutMs: 0, retry: defaultRetry }
      const listener = new ListenerState(runtime, config, serverOf)
      listener.routes = [new Route(route, upstreams, new RouteStatistics(runtime.meter, name), [])]
      this.#listeners.set(upstream, listener)
    }
    this.#activation.resolve()
  }

  createCalls(instance: ProxyWasmInstance): HostCalls {
    const { config } = this.#filter
    const refuse = (problem: string): never => {
      throw new HostCallError(hostStatus.badArgument, problem)
    }
    const call = (name: number, nameSize: number, ...values: number[]): number => {
      const { memory, current: owner } = instance
      const [pairs, body, trailers] = [0, 2, 4].map((at) =>
        memory.readBytes(values[at]!, values[at + 1]!),
      )
      const upstream = memory.readText(name, nameSize)
      const headers = new HeaderList(decodePairs(pairs!).map(checkHeader))
      if (!config.upstreams.includes(upstream))
        refuse(`add ${quote(upstream)} to the filter's "upstreams"`)
      if (
        ![':method', ':path', ':authority'].every((one) => /^[!-~]+$/.test(headers.get(one) ?? ''))
      )
        refuse('a call needs :method, :path and :authority, without spaces')
      const token = (this.#lastToken = (this.#lastToken % 0x7fff_ffff) + 1)
      memory.writeU32(values[7]!, token)
      const request: Call = {
        headers,
        body: body!,
        trailers: withoutFraming(decodePairs(trailers!).map(checkHeader)),
        maxResponseBytes: config.maxBodyBytes,
        onResult: (result) => this.#deliver(instance, owner, token, result),
      }
      // After a trap, the module has forgotten the call.
      let isUndone = false
      this.#filter.undoSteps.push(() => (isUndone = true))
      const start = (): void => {
        if (isUndone) return
        new Callout(this.#listeners.get(upstream)!, request).start(values[6]! >>> 0, body!.length)
      }
      // The result must not arrive during this host call, and a filter that repeats a failed call
      // must not block the thread.
      void this.#activation.promise.then(() => setImmediate(start))
      return hostStatus.ok
    }
    const getStatus = (codePointer: number, ...message: [number, number]): number => {
      const status = instance.root.headers[mapTypes.callHeaders]?.get(':status')
      instance.memory.writeU32(codePointer, Number(status ?? 0))
      return instance.memory.returnBytes(new Uint8Array(), ...message)
    }
    return { proxy_http_call: call, proxy_get_status: getStatus }
  }

  #deliver(instance: ProxyWasmInstance, owner: HostContext, token: number, result: CallResult) {
    const { headers, body, trailers } = result
    const { root } = instance
    this.#filter.run(instance, owner, () => {
      root.headers[mapTypes.callHeaders] = new HeaderList(headers)
      root.headers[mapTypes.callTrailers] = new HeaderList(trailers)
      root.buffers[bufferTypes.callBody] = body
      const sizes = [headers.length, body.length, trailers.length]
      try {
        instance.call(root, 'proxy_on_http_call_response', root.id, token, ...sizes)
      } finally {
        root.headers[mapTypes.callHeaders] = root.headers[mapTypes.callTrailers] = undefined
        root.buffers[bufferTypes.callBody] = undefined
      }
    })
  }
}

/** It gets the balancing, TLS, timeouts and metrics of any other request. */
class Callout extends Exchange implements Receiver, BodySink {
  readonly protocol = 'http1'
  readonly service = ''
  readonly tag = ''
  readonly xid = ''
  readonly method: string
  readonly host: string
  readonly path: string
  readonly responseSink: BodySink = this
  protected readonly isTagStrict = false
  protected canResend = true
  readonly #call: Call
  readonly #parts: Buffer[] = []
  #sizeBytes = 0
  #head: HeaderPair[] = []
  #trailers: HeaderPair[] = []
  #connection: UpstreamConnection | undefined

  constructor(listener: ListenerState, call: Call) {
    super({ listener, remoteAddress: '', destination: '' })
    this.#call = call
    this.method = call.headers.get(':method')!
    this.host = hostOf(call.headers.get(':authority')!)
    this.path = call.headers.get(':path')!
  }

  header(name: string): string | undefined {
    return this.#call.headers.get(name)
  }

  onHead(head: Head): void {
    const { status } = head
    if (status === 101) return this.#giveUp('switched to a protocol that was not requested')
    if (status < 200 || !this.onResponse('ok', status)) return
    this.canResend = false
    this.#head = [[':status', String(status)], ...readResponseFields(head)]
  }

  onContent(bytes: Buffer, start: number, end: number): void {
    const { maxResponseBytes } = this.#call
    if (this.isDone) return
    if ((this.#sizeBytes += end - start) > maxResponseBytes || !this.hold(end - start))
      this.#giveUp(`sent more than maxBodyBytes (${maxResponseBytes}) or limits.maxHeldBytes`)
    else this.#parts.push(Buffer.from(bytes.subarray(start, end)))
  }

  onResponseEnd(): void {
    if (this.isDone) return
    this.#connection!.release()
    this.finish(/^50[234]$/.test(this.#head[0]![1]))
    this.#call.onResult({
      headers: this.#head,
      body: Buffer.concat(this.#parts),
      trailers: this.#trailers,
    })
  }

  onLost(cause: Cause, problem: string, isStale: boolean): void {
    this.failAttempt(cause, problem, isStale && this.method === 'GET')
  }

  onTrailers(trailers: Head): void {
    this.#trailers = readResponseFields(trailers)
  }

  setHeader(): void {}
  onPartialResponse(): void {}
  onWritable(): void {}
  protected readSpan(): undefined {}
  protected writeSpan(): void {}
  protected sendCopy(): undefined {}

  protected send(endpoint: Endpoint): void {
    const { headers, body, trailers } = this.#call
    const fields = withoutFraming(headers.pairs()).filter(([name]) => name !== 'host')
    fields.push(['host', headers.get(':authority')!])
    if (trailers.length > 0) fields.push(['transfer-encoding', 'chunked'])
    else fields.push(['content-length', String(body.length)])
    const { link } = (this.#connection = poolOf(endpoint).take(this))
    // The next request on that connection would run as the same user.
    if (credentialHeaders.some((name) => namesConnectionScheme(headers.get(name))))
      this.#connection.exclusivity ??= 'announced'
    link.writeLatin1(`${this.method} ${this.path} HTTP/1.1\r\n${formatFields(fields)}\r\n`)
    if (trailers.length === 0) return void link.write(body)
    if (body.length > 0) writeChunk(link, body, 0, body.length)
    link.writeLatin1(`0\r\n${formatFields(trailers)}\r\n`)
  }

  protected abortAttempt(): void {
    this.#connection?.destroy()
  }

  /** As in Envoy, the filter gets the proxy's own failure as a response. */
  protected respond({ httpStatus, code }: Failure): void {
    const headers = [[':status', String(httpStatus)] as const]
    this.#call.onResult({ headers, body: Buffer.from(code), trailers: [] })
  }

  #giveUp(problem: string): void {
    this.abortAttempt()
    this.failAttempt('BAD_RESPONSE', problem)
  }
}
