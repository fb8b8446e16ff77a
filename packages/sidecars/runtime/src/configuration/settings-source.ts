/**
 * The configuration of an application: its published settings, without those of the runtime itself.
 * It follows the process's config client, and so has its cache and takes part in rollouts.
 */
import { EventEmitter, once } from 'node:events'
import type { AppContext } from '@settee/boot/internal'
import { retry } from '@settee/kit/internal'
import { refuseMetadata } from '../api/request-metadata.ts'
import { runtimeError } from '../errors.ts'
import { resendBackoff as backoff } from './source.ts'
import type { Items, Query, Send, Source } from './source.ts'

export class SettingsSource implements Source {
  readonly #ctx: AppContext
  /** The store limits the number of subscriptions. */
  readonly #events = new EventEmitter().setMaxListeners(0)
  /** Undefined until the control plane or the cache has provided the settings. */
  #values: ReadonlyMap<string, string> | undefined
  #version = ''
  /** Set while access rules forbid the settings. */
  #denial: Error | undefined

  constructor(ctx: AppContext) {
    this.#ctx = ctx
    ctx.share(Symbol('configuration'), () => ({
      value: this,
      instance: {
        onSettingsApplied: ({ version, texts }) => {
          const entries = Object.entries(texts).filter(([key]) => !(key in ctx.settings.schema))
          this.#values = new Map(entries)
          this.#version = String(version)
          this.#denial = undefined
          this.#events.emit('change')
        },
        onSettingsDenied: (error) => void (this.#denial = error),
      },
    }))
  }

  async get(query: Query): Promise<Items> {
    this.#check(query)
    if (this.#values !== undefined) return this.#listChanges(query.keys, new Map())
    throw runtimeError(
      'SETTEE_RUNTIME_NOT_READY',
      `the configuration of "${this.#ctx.identity.name}" is unknown, because neither the control plane nor the cache has provided it; see the runtime's log`,
    )
  }

  async watch(query: Query, signal: AbortSignal): ReturnType<Source['watch']> {
    this.#check(query)
    const known = new Map(this.#values)
    return { follow: (send) => this.#follow(query.keys, known, send, signal) }
  }

  async #follow(
    keys: readonly string[],
    known: Map<string, string | null | undefined>,
    send: Send,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, random } = this.#ctx
    const sendChanges = async (): Promise<void> => {
      const values = this.#values
      const items = this.#listChanges(keys, known)
      const failedKeys = await send(items)
      // After a failure the subscriber may have either value, so the key is sent even if it reverts.
      for (const key of Object.keys(items))
        known.set(key, failedKeys.includes(key) ? null : values?.get(key))
      if (failedKeys.length > 0) throw new Error('the subscriber has not accepted every update')
    }
    while (!signal.aborted) {
      if (Object.keys(this.#listChanges(keys, known)).length === 0)
        await once(this.#events, 'change', { signal })
      else await retry(sendChanges, { backoff, shouldRetry: () => true, signal, clock, random })
    }
  }

  #listChanges(keys: readonly string[], known: ReadonlyMap<string, unknown>): Items {
    const values = this.#values ?? new Map<string, string>()
    const candidates = keys.length > 0 ? keys : [...values.keys(), ...known.keys()]
    const version = this.#version
    return Object.fromEntries(
      candidates
        .filter((key) => values.get(key) !== known.get(key))
        .map((key) => {
          const metadata = values.has(key) ? {} : { deleted: 'true' }
          return [key, { value: values.get(key) ?? '', version, metadata }]
        }),
    )
  }

  #check({ metadata }: Query): void {
    refuseMetadata(metadata, 'a configuration store')
    if (this.#denial !== undefined) throw this.#denial
  }
}
