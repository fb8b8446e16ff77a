/**
 * One thing that the registry has to know: a publication or a subscription. It is told on each new
 * connection, and again until the registry has taken it.
 *
 *     untold ──► asked ──(taken)──► known
 *       ▲          │
 *       ├──────────┼──(no answer)── after 0.2 to 5 s
 *       └─ refused ◄──(refused)──── after 5 s to 1 min: limits and versions of the registry change
 *
 * To withdraw is to tell as well: until the registry has taken it. A subscription also ends with its
 * connection; a publication may be held beyond it, and is withdrawn on the next one.
 */
import type { BoltPeer, RequestTemplate } from '@settee/bolt'
import {
  backoffMs,
  type BackoffOptions,
  type Clock,
  type Random,
  type SetteeError,
  type Timer,
} from '@settee/kit'
import { registryError } from '../errors.ts'
import {
  parseRegisterResponse,
  type PublisherRegister,
  type RegisterResponse,
  type SubscriberRegister,
} from '../protocol/messages.ts'
import { publisherTemplate, RegistryCall } from '../protocol/templates.ts'

export interface RegistrationOptions {
  readonly template: RequestTemplate
  /** What is registered over a connection from this address of ours. */
  readonly describe: (localHost: string) => PublisherRegister | SubscriberRegister
  readonly clock: Clock
  readonly random: Random
  /** Told of a refusal, once until the registry has taken it. */
  readonly onRefused: (error: SetteeError) => void
  /** Nothing is to be told any more. */
  readonly onOver: (registration: Registration) => void
}

/** After this a message without an answer is sent again, in ms. */
const answerTimeoutMs = 10_000
const retryBackoff = { minMs: 200, maxMs: 5000 }
const refusedBackoff = { minMs: 5000, maxMs: 60_000 }
/** Longest wait of somebody who withdraws, in ms. */
const withdrawalWaitMs = 1000

export class Registration {
  readonly #options: RegistrationOptions
  readonly #acknowledged = Promise.withResolvers<void>()
  readonly #over = Promise.withResolvers<void>()
  #state: 'untold' | 'asked' | 'known' | 'refused' = 'untold'
  #isWithdrawn = false
  #peer: BoltPeer | undefined
  #register: PublisherRegister | SubscriberRegister | undefined
  #retry: Timer | undefined
  #failureCount = 0
  /** Connections over which it was published. Nodes know its last word by the higher version. */
  #publishedCount = 0
  #isRefusalTold = false

  constructor(options: RegistrationOptions) {
    this.#options = options
    // Whoever does not wait for it is told otherwise, see onRefused.
    this.#acknowledged.promise.catch(() => {})
  }

  /** Settled by the first answer of the registry, or by the end of the registration. */
  get acknowledged(): Promise<void> {
    return this.#acknowledged.promise
  }

  /** What the registry has of it over this connection; undefined when that is nothing. */
  get known(): PublisherRegister | SubscriberRegister | undefined {
    return this.#state === 'known' ? this.#register : undefined
  }

  /** Whether the registry has answered on this connection, and nothing has changed since. */
  get isSettled(): boolean {
    return this.#state === 'known' || this.#state === 'refused'
  }

  /** Tells the registry, unless it has been told on this connection. */
  tell(peer: BoltPeer): void {
    if (this.#peer !== peer) {
      if (this.#isWithdrawn && this.#publishedCount === 0) return this.end()
      if (this.#options.template === publisherTemplate) this.#publishedCount++
      this.#begin()
      this.#peer = peer
      this.#register = undefined
    }
    if (this.#state !== 'untold') return
    this.#retry?.cancel()
    const { template, describe } = this.#options
    const register = describe(peer.connection.localAddress.replace(/:\d+$/, ''))
    const version = register.version + Math.max(this.#publishedCount - 1, 0)
    this.#register = this.#isWithdrawn
      ? { ...register, eventType: 'UNREGISTER', version: version + 1 }
      : { ...register, version }
    this.#state = 'asked'
    const asked = this.#register
    peer.call(
      new RegistryCall(
        template,
        asked,
        answerTimeoutMs,
        (answer) => this.#onAnswer(asked, parseRegisterResponse(answer)),
        () => this.#onAnswer(asked, undefined),
      ),
    )
  }

  /** Takes it back; resolves when the registry knows, is not connected, or after a second. */
  withdraw(): Promise<void> {
    if (!this.#isWithdrawn) {
      this.#isWithdrawn = true
      this.#acknowledged.reject(closedError())
      this.#begin()
      const isTold = this.#register !== undefined && this.#peer?.connection.isOpen === true
      if (isTold) this.tell(this.#peer!)
      else if (this.#publishedCount > 0) this.#over.resolve()
      else this.end()
    }
    const limit = this.#options.clock.after(withdrawalWaitMs, this.#over.resolve)
    return this.#over.promise.finally(() => limit.cancel())
  }

  /** Ends it with a last word, so that the registry does not take it for lost. */
  leave(): void {
    if (this.#publishedCount > 0) void this.withdraw()
    this.end()
  }

  /** Stops telling. */
  end(): void {
    this.#begin()
    this.#acknowledged.reject(closedError())
    this.#over.resolve()
    this.#options.onOver(this)
  }

  /** The registry is to be told anew. */
  #begin(): void {
    this.#retry?.cancel()
    this.#state = 'untold'
    this.#failureCount = 0
  }

  /** @param answer undefined when there is none. */
  #onAnswer(asked: unknown, answer: RegisterResponse | undefined): void {
    // Something else has to be told by now.
    if (asked !== this.#register || this.#state !== 'asked') return
    if (answer?.success === true && answer.version === this.#register?.version) {
      if (this.#isWithdrawn) return this.end()
      this.#state = 'known'
      this.#failureCount = 0
      this.#isRefusalTold = false
      this.#acknowledged.resolve()
    } else if (answer?.refused === true) {
      this.#tellAgain('refused', refusedBackoff)
      this.#tellRefusal(answer.message)
    } else {
      this.#tellAgain('untold', retryBackoff)
    }
  }

  /** On this connection; on the next one everything is told anyway. */
  #tellAgain(state: 'untold' | 'refused', backoff: BackoffOptions): void {
    const { clock, random } = this.#options
    const peer = this.#peer!
    this.#state = state
    this.#retry = clock.after(backoffMs(++this.#failureCount, backoff, random), () => {
      this.#state = 'untold'
      if (peer.connection.isOpen) this.tell(peer)
    })
  }

  #tellRefusal(message: string | null): void {
    if (this.#isRefusalTold) return
    this.#isRefusalTold = true
    const error = registryError(
      'SETTEE_REGISTRY_REFUSED',
      `the registry refused ${this.#register!.dataId}: ${message ?? 'without a reason'}; it is ` +
        'asked again from time to time',
    )
    this.#acknowledged.reject(error)
    this.#options.onRefused(error)
  }
}

export function closedError(): SetteeError {
  return registryError(
    'SETTEE_REGISTRY_CLOSED',
    'the publication or the registry client was closed',
  )
}
