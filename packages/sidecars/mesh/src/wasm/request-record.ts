/** What all proxy-wasm filters of a listener know of one request, beyond its head. */
import type { Timer } from '@settee/kit/internal'
import { HostContext, type HeaderList, type HeaderPair } from '@settee/wasm/internal/host'
import type { RequestOutcome } from '../filters.ts'
import type { Exchange } from '../proxy/exchange.ts'
import type { Endpoint } from '../upstream/endpoint.ts'

export class RequestRecord {
  /** Since 1970. */
  readonly startedAtMs: number
  /** Such as `HTTP/1.1`. Undefined for Bolt and Dubbo. */
  httpVersion: string | undefined
  /** The bytes of the request's body that have arrived, and of the response's that were sent. */
  readonly bodyBytes = { request: 0, response: 0 }
  responseHeaders: HeaderList | undefined
  responseTrailers: readonly HeaderPair[] = []
  /** What a filter has said about its own answer. */
  answerDetails: string | undefined
  /** Of the latest attempt. */
  endpoint: Endpoint | undefined
  attemptCount = 0
  outcome: RequestOutcome | undefined
  /** Runs while a head waits for its body. */
  headTimer: Timer | undefined
  #shared: HostContext | undefined

  constructor(startedAtMs: number) {
    this.startedAtMs = startedAtMs
  }

  /** Holds the properties that filters have set. */
  get shared(): HostContext {
    return (this.#shared ??= new HostContext())
  }

  addAttempt(endpoint: Endpoint): void {
    this.endpoint = endpoint
    this.attemptCount++
  }
}

const records = new WeakMap<Exchange, RequestRecord>()

export function recordOf(request: Exchange): RequestRecord {
  let record = records.get(request)
  if (record === undefined)
    records.set(request, (record = new RequestRecord(request.runtime.clock.now())))
  return record
}
