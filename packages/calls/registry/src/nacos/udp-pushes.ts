/**
 * Pushes lists to HTTP clients that name a UDP port. A push only shortens the delay, because these
 * clients also ask for their lists every few seconds.
 */
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { gzipSync } from 'node:zlib'
import { isSetteeError, type Clock, type Timer } from '@settee/kit/internal'
import type { NacosServiceInfo } from '@settee/nacos/internal'
import { formatAddress } from '@settee/wire/internal'
import type { Directory, DirectorySession, ServiceList } from '../server/directory.ts'
import { keyOf, type Query } from './catalog.ts'
import { ListOrder } from './list-order.ts'

/** A subscription ends this long after the last request. Java clients pause for up to 60 s. */
const subscriptionTtlMs = 70_000
/** Further clients get no pushes. */
const maxSubscriptions = 50_000
const maxSubscriptionsPerIp = 5000
const ackTimeoutMs = 1000
/** After this number of unacknowledged datagrams, a subscription ends until the next request. */
const maxAttempts = 3
const maxPlainBytes = 1024
const maxDatagramBytes = 65_000

export interface UdpSubscriber {
  /** The address that the HTTP request came from, never one that the request names. */
  readonly ip: string
  readonly port: number
  readonly application: string
  readonly query: Query
  /** Whether the response has the current list, so that the first push is not needed. */
  readonly hasList: boolean
}

interface Subscription {
  readonly ip: string
  readonly session: DirectorySession
  readonly order: ListOrder
  timer?: Timer
}

type Describe = (query: Query, list: ServiceList) => NacosServiceInfo

export class UdpPushes {
  readonly #directory: Directory
  readonly #describe: Describe
  readonly #host: string
  readonly #clock: Clock
  readonly #subscriptions = new Map<string, Subscription>()
  readonly #countByIp = new Map<string, number>()
  /** The pushes that wait for an acknowledgement, by the client's address and the push's number. */
  readonly #pending = new Map<string, (isAcknowledged: boolean) => void>()
  #socket: Socket | undefined
  #pushCount = 0
  #isStopped = false

  constructor(directory: Directory, describe: Describe, host: string, clock: Clock) {
    this.#directory = directory
    this.#describe = describe
    this.#host = host
    this.#clock = clock
  }

  /** Begins or prolongs a subscription, and returns the list for the response to the request. */
  subscribe(subscriber: UdpSubscriber, read: () => Promise<ServiceList>): Promise<ServiceList> {
    const key = `${subscriber.ip} ${subscriber.port} ${keyOf(subscriber.query)}`
    const subscription = this.#subscriptions.get(key) ?? this.#begin(key, subscriber)
    if (subscription === undefined) return read()
    subscription.timer?.cancel()
    subscription.timer = this.#clock.after(subscriptionTtlMs, () => this.#end(key))
    return subscription.order.respond(read)
  }

  stop(): void {
    this.#isStopped = true
    for (const key of this.#subscriptions.keys()) this.#end(key)
    for (const settle of this.#pending.values()) settle(true)
    this.#socket?.close()
    this.#socket = undefined
  }

  #begin(key: string, subscriber: UdpSubscriber): Subscription | undefined {
    if (this.#isStopped || this.#subscriptions.size >= maxSubscriptions) return undefined
    const { ip, port, application, query } = subscriber
    const count = this.#countByIp.get(ip) ?? 0
    if (count >= maxSubscriptionsPerIp) return undefined
    const address = formatAddress(ip, port)
    const subscription = {
      ip,
      session: this.#directory.connect({ address, protocol: 'Nacos HTTP' }),
      order: new ListOrder(this.#clock),
    }
    let [failureCount, hasList] = [0, subscriber.hasList]
    const deliver = async (list: ServiceList): Promise<void> => {
      // While the push waits, a response may bring the client a newer list than this one.
      const send = () => this.#push(subscriber, this.#directory.read(query.service) ?? list)
      if (hasList) hasList = false
      else if (await subscription.order.push(send)) failureCount = 0
      else if (++failureCount < maxAttempts) throw new Error('the push was not acknowledged')
      else if (this.#subscriptions.get(key) === subscription) this.#end(key)
    }
    try {
      subscription.session.subscribe({ service: query.service, application, deliver })
    } catch (error) {
      subscription.session.close()
      // The client still gets the list that it has asked for.
      if (isSetteeError(error, 'SETTEE_REGISTRY_LIMIT')) return undefined
      throw error
    }
    this.#countByIp.set(ip, count + 1)
    this.#subscriptions.set(key, subscription)
    return subscription
  }

  #end(key: string): void {
    const subscription = this.#subscriptions.get(key)
    if (subscription === undefined) return
    const { ip, timer, session } = subscription
    timer?.cancel()
    session.close()
    this.#subscriptions.delete(key)
    const count = this.#countByIp.get(ip)! - 1
    if (count === 0) this.#countByIp.delete(ip)
    else this.#countByIp.set(ip, count)
  }

  async #push({ ip, port, query }: UdpSubscriber, list: ServiceList): Promise<boolean> {
    const lastRefTime = ++this.#pushCount
    const data = JSON.stringify(this.#describe(query, list))
    const plain = Buffer.from(JSON.stringify({ type: 'dom', lastRefTime, data }))
    const datagram = plain.length > maxPlainBytes ? gzipSync(plain) : plain
    if (this.#isStopped || datagram.length > maxDatagramBytes) return true
    const id = `${ip} ${port} ${lastRefTime}`
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const timer = this.#clock.after(ackTimeoutMs, () => resolve(false))
    this.#pending.set(id, resolve)
    this.#open().send(datagram, port, ip, (error) => error && resolve(false))
    return promise.finally(() => {
      timer.cancel()
      this.#pending.delete(id)
    })
  }

  #open(): Socket {
    if (this.#socket !== undefined) return this.#socket
    const socket = createSocket(isIPv6(this.#host) ? 'udp6' : 'udp4')
    socket.on('message', (bytes, sender) => this.#receiveAck(bytes, sender))
    // The pending pushes time out, and the next one opens a new socket.
    socket.on('error', () => {
      if (this.#socket !== socket) return
      this.#socket = undefined
      socket.close()
    })
    return (this.#socket = socket.bind(0, this.#host))
  }

  #receiveAck(bytes: Buffer, { address, port }: RemoteInfo): void {
    // Java clients return the number as a text.
    const number = /"lastRefTime":\s*"?(\d+)/.exec(bytes.toString('latin1', 0, 200))?.[1]
    this.#pending.get(`${address} ${port} ${number}`)?.(true)
  }
}
