/**
 * The application's side of the protocol: it declares its settings, and validates and applies
 * values.
 */
import { randomBytes } from 'node:crypto'
import type { AppContext, SettingTexts, Traffic } from '@settee/boot/internal'
import type { Lineage, SettingsHooks, SettingsUpdate } from '@settee/boot/internal'
import { release, describeError } from '@settee/kit/internal'
import { addTraffic, noTraffic } from '../core/traffic.ts'
import type { MessageHandlers, Request, Response, State } from '../protocol/messages.ts'

const maxRefusalLength = 500

export class SettingsReceiver implements MessageHandlers {
  /** The applied state; undefined while the process still uses its startup values. */
  state: State | undefined
  /** The keys of the last state received, whether it was applied or refused. */
  receivedKeys: readonly string[] = []
  /**
   * The instance id. It does not come from `ctx.random`, because two processes with the same seed
   * need different ids.
   */
  readonly #id = randomBytes(6).toString('hex')
  readonly #ctx: AppContext
  readonly #onApplied: ((state: State) => void) | undefined
  #lastChange: Promise<unknown> = Promise.resolve()

  constructor(ctx: AppContext, onApplied?: (state: State) => void) {
    this.#ctx = ctx
    this.#onApplied = onApplied
  }

  get traffic(): Traffic {
    return this.#ctx.modules.reduce(
      (sum, { instance }) =>
        instance.traffic ? addTraffic(sum, noTraffic, instance.traffic()) : sum,
      noTraffic,
    )
  }

  get lineage(): Lineage | undefined {
    return this.#ctx.modules.map(({ instance }) => instance.lineage?.()).find(Boolean)
  }

  /**
   * Builds the `hello` request.
   * @param declared the result of `declareSettings`.
   * @param cachedState the cached state, whose version is reported while no state is applied.
   */
  buildHello(declared: string, cachedState?: State): Request<'hello'> {
    const { identity, token } = this.#ctx
    const { version = 0, at = 0 } = this.state ?? cachedState ?? {}
    return {
      token: token.reveal(),
      identity: { ...identity, id: this.#id, lineageId: this.lineage?.id },
      declared,
      has: { version, at },
      traffic: this.traffic,
      usesUndeclared: this.#ctx.modules.some(({ instance }) => 'onSettingsApplied' in instance),
      release,
    }
  }

  check(texts: SettingTexts): Promise<Response<'check'>> {
    return this.#runAndRespond(texts, async () => {
      const values = this.#ctx.settings.check(texts)
      for (const { instance } of this.#ctx.modules) {
        if (instance.checkSettings) await instance.checkSettings(values)
      }
    })
  }

  async apply(state: State): Promise<Response<'apply'>> {
    const { log } = this.#ctx
    const hasChanged = state.version !== (this.state?.version ?? 0)
    this.receivedKeys = Object.keys(state.texts)
    const response = await this.#applyInOrder(state, false)
    if (response.refusal === '') {
      if (hasChanged) log.info(`applied version ${state.version} of the settings`)
      this.#onApplied?.(state)
    } else log.warn(`refused version ${state.version} of the settings: ${response.refusal}`)
    return response
  }

  /** Applies the state unless a published one has been applied. It neither logs nor caches it. */
  applyCached(state: State): Promise<Response<'apply'>> {
    return this.#applyInOrder(state, true)
  }

  read(): SettingTexts {
    return this.state?.texts ?? {}
  }

  #applyInOrder(state: State, isCached: boolean): Promise<Response<'apply'>> {
    const modules = this.#ctx.modules.map(({ instance }) => instance)
    const hooked = modules.filter((instance) => instance.applySettings !== undefined)
    const run = () => this.#runAndRespond(state.texts, () => this.#apply(state, isCached, hooked))
    return hooked.length === 0 ? run() : (this.#lastChange = this.#lastChange.then(run, run))
  }

  async #apply(state: State, isCached: boolean, modules: readonly SettingsHooks[]): Promise<void> {
    if (isCached && this.state !== undefined) return
    const changed: SettingsHooks[] = []
    try {
      for (const module of modules) {
        await module.applySettings!(this.#updateOf(state, isCached))
        changed.push(module)
      }
      this.#ctx.settings.apply(state.texts, state.trial)
      this.state = state
    } catch (error) {
      for (const module of changed) {
        const previous = this.#updateOf(this.state ?? { version: 0, at: 0, texts: {} }, false)
        await module.applySettings!(previous).catch(this.#ctx.log.error)
      }
      throw error
    }
    for (const { instance } of this.#ctx.modules) instance.onSettingsApplied?.(state)
  }

  #updateOf({ trial, ...published }: State, isCached: boolean): SettingsUpdate {
    const values = this.#ctx.settings.check(published.texts)
    const trialValues = trial === undefined ? values : this.#ctx.settings.check(trial.texts)
    return { values, trialValues, published, isCached }
  }

  async #runAndRespond(texts: SettingTexts, work: () => Promise<void>): Promise<Response<'apply'>> {
    let refusal = ''
    try {
      await work()
    } catch (error) {
      refusal = describeError(error) || 'a change listener threw an error'
      // Redacts secrets, because the error of a change listener may quote them.
      for (const [key, text] of [texts, this.read()].flatMap((one) => Object.entries(one))) {
        const isSecret = this.#ctx.settings.schema[key]?.type === 'secret' && text !== ''
        if (isSecret) refusal = refusal.replaceAll(text, '(secret)')
      }
    }
    return { refusal: refusal.slice(0, maxRefusalLength), traffic: this.traffic }
  }
}
