/**
 * Sends an application's requests directly to the leaders of the partitions, with one connection to
 * each node. While such a connection is not open, the first connection carries its requests, and the
 * node at its other end forwards them.
 */
import { Caller, type CallerOptions, type Exchange } from '@settee/bolt/internal'
import { isSetteeError, runWithContext, type Timer } from '@settee/kit/internal'
import { eagerExchanges } from '../../protocol/eager.ts'
import { exchanges, protocol } from '../../protocol/frames.ts'
import { inspectionExchanges } from '../../protocol/inspections.ts'
import { jobClientExchanges } from '../../protocol/job-client.ts'
import { historyExchanges } from '../../histories/protocol/frames.ts'
import { partitionOfId, partitionOfToken } from '../../protocol/partition-map.ts'
import { partitionExchanges, routesWaitMs } from '../../protocol/partitions.ts'
import type { PartitionMap } from '../../protocol/partition-map.ts'
import type { Routes, ShareApi } from '../../protocol/partitions.ts'
import { pollWaitMs } from '../../protocol/worker-api.ts'
import { RequestRouter } from './request-router.ts'
import { StickyIds } from './sticky-ids.ts'
import { isOutage } from './worker-multiplexer.ts'

/** How a request is sent; see `Caller`. */
export type CallKind = 'call' | 'bulk' | 'poll'

/** Sends a request on one connection. `amount` is the size of a bulk call or the wait of a poll. */
export type SendOn = (
  kind: CallKind,
  exchange: Exchange,
  content: never,
  amount: number,
) => Promise<unknown>

const exchangesByName: Readonly<Record<string, Exchange>> = {
  ...exchanges,
  ...historyExchanges,
  ...eagerExchanges,
  ...inspectionExchanges,
  ...jobClientExchanges,
  ...partitionExchanges,
}
const names = new Map(Object.entries(exchangesByName).map(([name, one]) => [one, name]))
const retryMs = 100

export class PartitionClient {
  readonly #options: CallerOptions
  readonly #sendOnFirst: SendOn
  readonly #router: RequestRouter
  readonly #ids: StickyIds
  /** By address. */
  readonly #callers = new Map<string, Caller>()
  #routes: Routes | undefined
  #map: PartitionMap | undefined
  #timer: Timer | undefined
  #reconnectTimer: Timer | undefined
  #isClosed = false

  constructor(options: CallerOptions, sendOnFirst: SendOn) {
    const { clock, random } = options
    this.#options = options
    this.#sendOnFirst = sendOnFirst
    this.#ids = new StickyIds(random.u32())
    const shares = {
      join: (request) => this.#send(request.partition, 'call', 'joinShare', request, 0),
      poll: (request) => this.#send(request.partition, 'poll', 'pollShare', request, pollWaitMs),
    } as ShareApi
    this.#router = new RequestRouter({ clock, random, shares, readMap: () => this.#map! })
    runWithContext({}, this.#followRoutes)
  }

  partitionOf(token: number): number {
    return this.#map === undefined ? 0 : partitionOfToken(this.#map, token)
  }

  partitionOfId(job: string, id: string): number {
    return this.#map === undefined ? 0 : partitionOfId(this.#map, job, id)
  }

  /** Returns one of the ids that `generate` makes; see sticky-ids.ts. */
  pickId(job: string, generate: () => string): string {
    return this.#map === undefined ? generate() : this.#ids.pick(this.#map, job, generate)
  }

  readonly send: SendOn = (kind, exchange, content, amount) => {
    if (this.#map === undefined) return this.#sendOnFirst(kind, exchange, content, amount)
    return this.#router.route(names.get(exchange)!, content, (partition, name, request) =>
      this.#send(partition, kind, name, request, amount),
    )
  }

  close(): void {
    this.#isClosed = true
    this.#map = undefined
    this.#timer?.cancel()
    this.#reconnectTimer?.cancel()
    this.#router.forgetWorker()
    for (const address of this.#callers.keys()) this.#disconnect(address)
  }

  #send(
    partition: number,
    kind: CallKind,
    name: string,
    request: unknown,
    amount: number,
  ): Promise<unknown> {
    const exchange = exchangesByName[name]!
    const address = this.#routes!.addresses[partition] ?? ''
    const caller = this.#callers.get(address)
    if (caller?.isOpen !== true) return this.#sendOnFirst(kind, exchange, request as never, amount)
    const sending = caller[kind](exchange, request as never, amount)
    if (kind === 'poll') return sending
    return sending.catch(async (error: unknown) => {
      if (this.#callers.get(address) === caller || this.#isClosed || !isOutage(error)) throw error
      try {
        return await this.#send(partition, kind, name, request, amount)
      } catch (later) {
        // Only these errors say that no attempt has taken effect, which is then not known.
        const deniesEffect =
          isSetteeError(later) && /_(?:UNREACHABLE|CLOSED|BUSY|DENIED)$/.test(later.code)
        throw deniesEffect && isSetteeError(error, 'SETTEE_JOB_UNCONFIRMED') ? error : later
      }
    })
  }

  readonly #followRoutes = (): void => {
    if (this.#isClosed) return
    const stamp = this.#routes?.stamp ?? ''
    this.#sendOnFirst('poll', partitionExchanges.routes, stamp as never, routesWaitMs).then(
      (routes) => {
        if (!this.#isClosed) this.#adopt(routes as Routes)
        this.#followRoutes()
      },
      // The first connection reports an outage itself. The routes stay in use meanwhile.
      () => {
        if (!this.#isClosed) this.#timer = this.#options.clock.after(retryMs, this.#followRoutes)
      },
    )
  }

  #adopt(routes: Routes): void {
    this.#routes = routes
    this.#map = { ...routes, spread: new Set(routes.spread) }
    for (const address of this.#callers.keys())
      if (!routes.addresses.includes(address)) this.#disconnect(address)
    this.#connectMissing()
  }

  #connectMissing(): void {
    for (const address of this.#routes!.addresses)
      if (address !== '' && !this.#callers.has(address)) this.#connect(address)
  }

  #connect(address: string): void {
    const { address: first } = this.#options
    const admission = typeof first === 'function' ? first.admission : undefined
    const caller: Caller = new Caller(
      { ...protocol, server: `the partition port ${address}` },
      {
        ...this.#options,
        address: Object.assign(async () => address, admission && { admission }),
        // A caller would keep its calls until the node is back, but the partition may have moved.
        onLost: () => queueMicrotask(() => this.#reconnect(address, caller)),
      },
    )
    this.#callers.set(address, caller)
  }

  /** A new caller connects at once, so the pause prevents a busy loop with a port that closes each one. */
  #reconnect(address: string, caller: Caller): void {
    if (this.#callers.get(address) !== caller) return
    this.#disconnect(address)
    this.#reconnectTimer ??= this.#options.clock.after(retryMs, () => {
      this.#reconnectTimer = undefined
      this.#connectMissing()
    })
  }

  #disconnect(address: string): void {
    const caller = this.#callers.get(address)!
    this.#callers.delete(address)
    caller.close()
  }
}
