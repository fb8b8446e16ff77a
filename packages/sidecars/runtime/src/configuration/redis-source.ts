/** A configuration in Redis, in Dapr's format: each key is a string `VALUE` or `VALUE||VERSION`. */
import type { AppContext } from '@settee/boot/internal'
import { messageOf } from '@settee/kit/internal'
import { RedisConnection } from '@settee/state/internal/redis'
import type { BlockHost } from '../block-host.ts'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { runtimeError } from '../errors.ts'
import type { Policy } from '../resiliency/policy.ts'
import { Metadata, readRedis } from '../state/components.ts'
import { RedisWatch, toItem, type RedisClient } from './redis-watch.ts'
import type { Items, Query, Source } from './source.ts'

/** For a request that names no keys. */
const maxKeyCount = 100_000
const keysPerCommand = 1000
/** Keyspace events for general commands, strings, expiry and eviction. */
const neededFlags = ['K', 'g', '$', 'x', 'e']

/** It connects at its first use, so that an unused component cannot end the application. */
export class RedisSource implements Source {
  readonly #ctx: AppContext
  readonly #component: Component
  readonly #policy: Policy
  readonly #connection: RedisConnection
  #reader: Promise<RedisClient> | undefined

  constructor({ ctx, resiliency }: BlockHost, component: Component) {
    this.#ctx = ctx
    this.#component = component
    this.#policy = resiliency.forComponent(component.name, 'Configuration', 'Outbound')
    const { url, timeoutMs = 10_000, redis } = readRedis(new Metadata(component))
    this.#connection = new RedisConnection(url!, timeoutMs, redis?.tls, ctx.log)
  }

  async get({ keys }: Query): Promise<Items> {
    const texts = await this.#policy.run(() => this.#explain(this.#read(keys)))
    const items = Array.from(texts, ([key, text]) => [key, toItem(text)] as const)
    return Object.fromEntries(items.filter(([, item]) => item.value !== undefined))
  }

  async watch({ keys }: Query, signal: AbortSignal): Promise<RedisWatch> {
    const database = new Metadata(this.#component).integer('redisDB', 0) ?? 0
    const server = {
      description: describeComponent(this.#component),
      channelPrefix: `__keyspace@${database}__:`,
      connect: () => this.#connection.connectSeparately(),
      read: (some: readonly string[]) => this.#read(some),
      enableEvents: () => this.#enableEvents(),
    }
    const watch = new RedisWatch(this.#ctx, server, keys, signal)
    await this.#explain(watch.start())
    return watch
  }

  async close(): Promise<void> {
    await this.#connection.close()
    await this.#reader?.then((client) => client.disconnect()).catch(() => {})
  }

  /** Leaves out the keys that are missing or are not strings. */
  #read(keys: readonly string[]): Promise<Map<string, string>> {
    return this.#use(async (client) => {
      const names = keys.length > 0 ? keys : await listKeys(client)
      const texts = new Map<string, string>()
      for (let at = 0; at < names.length; at += keysPerCommand) {
        const values = await client.mget(names.slice(at, at + keysPerCommand))
        for (const [index, text] of values.entries()) if (text) texts.set(names[at + index]!, text)
      }
      return texts
    })
  }

  /** Keeps the flags that others have set. Returns false if Redis refuses, as managed ones do. */
  #enableEvents(): Promise<boolean> {
    const name = 'notify-keyspace-events'
    return this.#use(async (client) => {
      try {
        const [, flags = ''] = (await client.config('GET', name)) as string[]
        const present = flags.replace('A', 'g$xe')
        const missing = neededFlags.filter((flag) => !present.includes(flag))
        if (missing.length > 0) await client.config('SET', name, flags + missing.join(''))
        return true
      } catch (error) {
        if ((error as Error).name === 'ReplyError') return false
        throw error
      }
    })
  }

  async #use<Result>(work: (client: RedisClient) => Promise<Result>): Promise<Result> {
    const reader = (this.#reader ??= this.#connection.connectSeparately())
    let client: RedisClient | undefined
    try {
      client = await reader
      if (client.status !== 'end') return await work(client)
    } catch (error) {
      if (this.#reader === reader) this.#reader = undefined
      client?.disconnect()
      throw error
    }
    // Redis has closed the connection while it was idle.
    if (this.#reader === reader) this.#reader = undefined
    return this.#use(work)
  }

  async #explain<Result>(work: Promise<Result>): Promise<Result> {
    try {
      return await work
    } catch (cause) {
      const message = `${describeComponent(this.#component)} cannot be read: ${messageOf(cause)}`
      throw runtimeError('SETTEE_RUNTIME_NOT_READY', message, { cause })
    }
  }
}

async function listKeys(client: RedisClient): Promise<string[]> {
  const keys = new Set<string>()
  let cursor = '0'
  do {
    const [next, found] = await client.scan(cursor, 'COUNT', keysPerCommand)
    cursor = next
    for (const key of found) keys.add(key)
    if (keys.size > maxKeyCount) throw new Error(`it has over ${maxKeyCount} keys; name the keys`)
  } while (cursor !== '0')
  return [...keys]
}
