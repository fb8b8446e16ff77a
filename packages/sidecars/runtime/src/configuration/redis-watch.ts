/**
 * Follows keys in Redis through its keyspace events. Redis does not store these events, so the watch
 * compares all its keys after each reconnection, and regularly if it cannot enable the events.
 */
import type { AppContext } from '@settee/boot/internal'
import { messageOf, retry } from '@settee/kit/internal'
import type { RedisConnection } from '@settee/state/internal/redis'
import { resendBackoff, type Item, type Send } from './source.ts'

export type RedisClient = Awaited<ReturnType<RedisConnection['connectSeparately']>>

interface Server {
  readonly description: string
  readonly channelPrefix: string
  connect(): Promise<RedisClient>
  /** No keys means all keys. */
  read(keys: readonly string[]): Promise<Map<string, string>>
  enableEvents(): Promise<boolean>
}

const checkIntervalMs = 5000
/** With more changed keys than this, the watch forgets their names and compares all keys. */
const maxChangedCount = 10_000

/** The item of a missing or empty key has no fields. */
export function toItem(text = ''): Item {
  const [value, version] = text.split('||')
  return value ? { value, ...(version && { version }) } : {}
}

export class RedisWatch {
  readonly #ctx: AppContext
  readonly #server: Server
  readonly #keys: readonly string[]
  readonly #signal: AbortSignal
  /** What the subscriber has. Null means unknown, because an update has failed. */
  #known = new Map<string, string | null>()
  /** As in Dapr, each write is sent, also if the value is the same. */
  readonly #changed = new Set<string>()
  #listener: RedisClient | undefined
  #hasEvents = false
  #mustCompare = false
  #wake: (() => void) | undefined

  constructor(ctx: AppContext, server: Server, keys: readonly string[], signal: AbortSignal) {
    this.#ctx = ctx
    this.#server = server
    this.#keys = keys
    this.#signal = signal
    signal.addEventListener('abort', () => {
      this.#disconnect()
      this.#wake?.()
    })
  }

  async start(): Promise<void> {
    await this.#listen()
    this.#known = await this.#server.read(this.#keys)
  }

  async follow(send: Send): Promise<void> {
    const { clock, random, log } = this.#ctx
    const signal = this.#signal
    const shouldRetry = (error: unknown, failureCount: number): true => {
      const problem = `updates of ${this.#server.description} are delayed: ${messageOf(error)}`
      if (failureCount === 1 && !signal.aborted) log.warn(problem)
      return true
    }
    const options = { backoff: resendBackoff, shouldRetry, signal, clock, random }
    while (!signal.aborted) {
      await retry(() => this.#sendChanges(send), options)
      if (this.#changed.size === 0 && !this.#mustCompare && this.#listener) await this.#wait()
    }
  }

  async #sendChanges(send: Send): Promise<void> {
    if (this.#listener === undefined) {
      this.#mustCompare = true
      await this.#listen()
    }
    const changed = new Set(this.#changed)
    const comparesAll = this.#mustCompare
    if (changed.size === 0 && !comparesAll) return
    this.#changed.clear()
    this.#mustCompare = false
    const known = this.#known
    try {
      const texts = await this.#server.read(comparesAll ? this.#keys : [...changed])
      const keys = comparesAll ? new Set([...texts.keys(), ...known.keys()]) : changed
      let failureCount = 0
      for (const key of keys) {
        const text = texts.get(key)
        if (text === known.get(key) && (text === undefined || !changed.has(key))) continue
        this.#signal.throwIfAborted()
        known.set(key, null)
        if ((await send({ [key]: toItem(text) })).length > 0) failureCount++
        else if (text === undefined) known.delete(key)
        else known.set(key, text)
      }
      if (failureCount > 0) throw new Error('the subscriber has not accepted every update')
    } catch (error) {
      this.#mustCompare = true
      throw error
    }
  }

  async #wait(): Promise<void> {
    if (this.#signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const timer = this.#ctx.clock.after(checkIntervalMs, () => resolve(true))
    this.#wake = () => resolve(false)
    const isDue = await promise.finally(() => timer.cancel())
    if (!isDue) return
    if (!this.#hasEvents) this.#mustCompare = true
    await this.#listener?.ping().catch(() => this.#disconnect())
  }

  async #listen(): Promise<void> {
    const { channelPrefix } = this.#server
    this.#hasEvents = await this.#server.enableEvents()
    const listener = await this.#server.connect()
    const onEvent = (channel: string): void => {
      if (this.#changed.size >= maxChangedCount) this.#mustCompare = true
      else this.#changed.add(channel.slice(channelPrefix.length))
      this.#wake?.()
    }
    this.#listener = listener
    listener.on('message', onEvent).on('pmessage', (_pattern, channel) => onEvent(channel))
    listener.once('end', () => {
      if (this.#listener === listener) this.#listener = undefined
      this.#wake?.()
    })
    try {
      this.#signal.throwIfAborted()
      if (this.#keys.length === 0) await listener.psubscribe(`${channelPrefix}*`)
      else await listener.subscribe(...this.#keys.map((key) => channelPrefix + key))
    } catch (error) {
      this.#disconnect()
      throw error
    }
  }

  #disconnect(): void {
    this.#listener?.disconnect()
    this.#listener = undefined
  }
}
