/** The configuration components of an application, and its subscriptions to them. */
import { randomUUID } from 'node:crypto'
import type { AppContext } from '@settee/boot/internal'
import { callWithContext } from '@settee/kit/internal'
import { checkMetadataNames, ComponentMap } from '../config/components.ts'
import { runtimeError } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { RedisSource } from './redis-source.ts'
import { SettingsSource } from './settings-source.ts'
import type { Items, Query, Send, Source } from './source.ts'

export type SendUpdate = (items: Items, id: string) => ReturnType<Send>

const maxSubscriptionCount = 1000

export class ConfigurationStore {
  readonly #ctx: AppContext
  readonly #sources: ComponentMap<Source>
  readonly #subscriptions = new Map<string, AbortController>()

  constructor(runtime: BlockHost) {
    const settings = new SettingsSource(runtime.ctx)
    this.#ctx = runtime.ctx
    this.#sources = new ComponentMap<Source>(
      runtime.config.components,
      'configuration',
      (one) => {
        if (one.type === 'redis') return new RedisSource(runtime, one)
        checkMetadataNames(one, [], runtime.ctx.log.warn)
        return settings
      },
      runtime.ctx.log.warn,
    )
  }

  /** Omits the keys that have no value. */
  async get(query: Query): Promise<Items> {
    return this.#find(query).get(query)
  }

  /**
   * Sends each later change.
   * @param onStart is called before the first update.
   */
  async subscribe(
    query: Query,
    send: SendUpdate,
    onStart?: (id: string) => void,
  ): Promise<{ readonly id: string; readonly ended: Promise<void> }> {
    const source = this.#find(query)
    if (this.#subscriptions.size >= maxSubscriptionCount) {
      const message = `the configuration has ${maxSubscriptionCount} subscriptions; end those that are no longer used`
      throw runtimeError('SETTEE_RUNTIME_OVERLOADED', message)
    }
    const id = randomUUID()
    const controller = new AbortController()
    const { signal } = controller
    this.#subscriptions.set(id, controller)
    try {
      // Updates must not carry the xid of the request that has subscribed.
      const watch = await callWithContext({}, () => source.watch(query, signal))
      onStart?.(id)
      const ended = callWithContext({}, () => watch.follow((items) => send(items, id))).catch(
        (error: unknown) => {
          if (!signal.aborted) this.#ctx.log.error(error)
        },
      )
      return { id, ended }
    } catch (error) {
      this.unsubscribe(id)
      throw error
    }
  }

  /** Returns whether the subscription existed. */
  unsubscribe(id: string): boolean {
    this.#subscriptions.get(id)?.abort()
    return this.#subscriptions.delete(id)
  }

  async stop(): Promise<void> {
    for (const id of this.#subscriptions.keys()) this.unsubscribe(id)
    for (const source of this.#sources.values) await source.close?.()
  }

  #find({ storeName }: Query): Source {
    return this.#sources.get(storeName, 'ERR_CONFIGURATION_STORE_NOT_FOUND')
  }
}
