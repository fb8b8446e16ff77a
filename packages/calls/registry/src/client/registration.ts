/**
 * One publication or subscription. The client sends it on each new connection, and repeats it until
 * the registry accepts it.
 *
 *     unsent ──► sent ──(accepted)──► known
 *       ▲          │
 *       ├──────────┼──(no response)── after 0.2 to 5 s
 *       └─ refused ◄──(refused)────── after 5 s to 1 min, because the registry's limits may change;
 *                                     after 0.2 to 5 s if access rules were the reason
 *
 * A withdrawal is also repeated until the registry accepts it. A subscription ends with its
 * connection. The registry may keep a publication beyond its connection, so it is withdrawn on the
 * next one.
 */
import type { BoltPeer } from '@settee/bolt/internal'
import {
  backoffMs,
  type BackoffOptions,
  type Clock,
  type Random,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import { registryError } from '../errors.ts'
import {
  parseRegisterResponse,
  type PublisherRegister,
  type RegisterResponse,
  type SubscriberRegister,
} from '../protocol/messages.ts'
import { publisherTemplate, RegistryCall, subscriberTemplate } from '../protocol/templates.ts'

export interface RegistrationOptions {
  /** Sends a message, and reports its response; undefined if there is none. Default: as JSON. */
  readonly call?: (
    peer: BoltPeer,
    register: PublisherRegister | SubscriberRegister,
    onResponse: (response: RegisterResponse | undefined) => void,
  ) => void
  /** Returns the message to send, given the local address of the connection. */
  readonly describe: (localHost: string) => PublisherRegister | SubscriberRegister
  /** Sent with a publication in JSON, to identify the process. */
  readonly proof?: (() => string | undefined) | undefined
  /** Called with the reason when access rules refuse it, and with undefined when that ends. */
  readonly onDenial?: (reason: string | undefined) => void
  readonly clock: Clock
  readonly random: Random
  /**
   * Called at the first refusal. Later refusals are reported only if the registry has accepted the
   * registration in between.
   */
  readonly onRefused: (error: SetteeError) => void
  /** Called when nothing more will be sent for this registration. */
  readonly onEnded: (registration: Registration) => void
}

/** The time after which an unanswered message is sent again, in ms. */
const responseTimeoutMs = 10_000
const retryBackoff = { minMs: 200, maxMs: 5000 }
const refusedBackoff = { minMs: 5000, maxMs: 60_000 }
/** The longest time that `withdraw` waits for the registry, in ms. */
const withdrawalWaitMs = 1000

export class Registration {
  readonly #options: RegistrationOptions
  readonly #acknowledged = Promise.withResolvers<void>()
  readonly #completion = Promise.withResolvers<void>()
  #state: 'unsent' | 'sent' | 'known' | 'refused' = 'unsent'
  #isWithdrawn = false
  #peer: BoltPeer | undefined
  #register: PublisherRegister | SubscriberRegister | undefined
  #retryTimer: Timer | undefined
  #failureCount = 0
  /**
   * The number of connections on which this registration was published. Each new connection
   * increments the message's version, so that all nodes can recognise the newest message.
   */
  #publishedCount = 0
  #isRefusalReported = false

  constructor(options: RegistrationOptions) {
    this.#options = options
    // A caller that does not await this promise learns of a refusal through `onRefused`.
    this.#acknowledged.promise.catch(() => {})
  }

  /** Settled by the first response of the registry, or by the end of the registration. */
  get acknowledged(): Promise<void> {
    return this.#acknowledged.promise
  }

  /** The message that the registry has accepted on this connection; undefined if there is none. */
  get known(): PublisherRegister | SubscriberRegister | undefined {
    return this.#state === 'known' ? this.#register : undefined
  }

  /** Whether the registry has accepted or refused the current message on this connection. */
  get isSettled(): boolean {
    return this.#state === 'known' || this.#state === 'refused'
  }

  /** Sends the registration, unless it was already sent on this connection. */
  send(peer: BoltPeer): void {
    const isNewPeer = this.#peer !== peer
    if (isNewPeer) {
      if (this.#isWithdrawn && this.#publishedCount === 0) return this.end()
      this.#resetToUnsent()
      this.#peer = peer
      this.#register = undefined
    }
    if (this.#state !== 'unsent') return
    this.#retryTimer?.cancel()
    const { call = callWithJson, describe, proof } = this.#options
    const register = describe(peer.connection.localAddress.replace(/:\d+$/, ''))
    if (isNewPeer && 'dataList' in register) this.#publishedCount++
    const version = register.version + Math.max(this.#publishedCount - 1, 0)
    this.#register = this.#isWithdrawn
      ? { ...register, eventType: 'UNREGISTER', version: version + 1 }
      : { ...register, version }
    this.#state = 'sent'
    const sentRegister = this.#register
    const message = proof ? { ...sentRegister, proof: proof() } : sentRegister
    call(peer, message, (response) => this.#onResponse(sentRegister, response))
  }

  /** Sends a publication again on its connection, with the proof of a new token. */
  repeatProof(): void {
    if (this.#options.proof === undefined || this.#peer?.connection.isOpen !== true) return
    this.#resetToUnsent()
    this.send(this.#peer)
  }

  /**
   * Withdraws the registration. Resolves when the registry confirms the withdrawal, but after one
   * second at the latest. Resolves immediately if the registry is not connected.
   */
  withdraw(): Promise<void> {
    if (!this.#isWithdrawn) {
      this.#isWithdrawn = true
      this.#options.onDenial?.(undefined)
      this.#acknowledged.reject(closedError())
      this.#resetToUnsent()
      const wasSent = this.#register !== undefined && this.#peer?.connection.isOpen === true
      if (wasSent) this.send(this.#peer!)
      else if (this.#publishedCount > 0) this.#completion.resolve()
      else this.end()
    }
    const waitTimer = this.#options.clock.after(withdrawalWaitMs, this.#completion.resolve)
    return this.#completion.promise.finally(() => waitTimer.cancel())
  }

  /**
   * Sends a withdrawal without waiting for the response, and ends the registration. The withdrawal
   * prevents the registry from counting the endpoint as lost.
   */
  leave(): void {
    if (this.#publishedCount > 0) void this.withdraw()
    this.end()
  }

  /** Stops sending. */
  end(): void {
    this.#resetToUnsent()
    this.#acknowledged.reject(closedError())
    this.#completion.resolve()
    this.#options.onEnded(this)
  }

  /** Marks the registration as unsent. */
  #resetToUnsent(): void {
    this.#retryTimer?.cancel()
    this.#state = 'unsent'
    this.#failureCount = 0
  }

  /** @param response undefined if no response arrived. */
  #onResponse(sentRegister: unknown, response: RegisterResponse | undefined): void {
    // Ignore the response if a newer message has replaced the message that it belongs to.
    if (sentRegister !== this.#register || this.#state !== 'sent') return
    if (response?.success === true && response.version === this.#register?.version) {
      if (this.#isWithdrawn) return this.end()
      this.#state = 'known'
      this.#failureCount = 0
      this.#isRefusalReported = false
      this.#options.onDenial?.(undefined)
      this.#acknowledged.resolve()
    } else if (response?.refused === true) {
      this.#scheduleRetry('refused', response.isDenied ? retryBackoff : refusedBackoff)
      if (response.isDenied && !this.#isWithdrawn) this.#options.onDenial?.(response.message ?? '')
      this.#reportRefusal(response.message)
    } else {
      this.#scheduleRetry('unsent', retryBackoff)
    }
  }

  /** Schedules a retry on this connection. A new connection sends everything again anyway. */
  #scheduleRetry(state: 'unsent' | 'refused', backoff: BackoffOptions): void {
    const { clock, random } = this.#options
    const peer = this.#peer!
    this.#state = state
    this.#retryTimer = clock.after(backoffMs(++this.#failureCount, backoff, random), () => {
      this.#state = 'unsent'
      if (peer.connection.isOpen) this.send(peer)
    })
  }

  #reportRefusal(message: string | null): void {
    if (this.#isRefusalReported) return
    this.#isRefusalReported = true
    const error = registryError(
      'SETTEE_REGISTRY_REFUSED',
      `the registry refused "${this.#register!.dataId}": ${message ?? 'no reason was given'}; the client retries periodically`,
    )
    this.#acknowledged.reject(error)
    this.#options.onRefused(error)
  }
}

const callWithJson: NonNullable<RegistrationOptions['call']> = (peer, register, onResponse) =>
  peer.call(
    new RegistryCall(
      'dataList' in register ? publisherTemplate : subscriberTemplate,
      register,
      responseTimeoutMs,
      (response) => onResponse(parseRegisterResponse(response)),
      () => onResponse(undefined),
    ),
  )

export function closedError(): SetteeError {
  return registryError(
    'SETTEE_REGISTRY_CLOSED',
    'the publication or the registry client was closed',
  )
}
