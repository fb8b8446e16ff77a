/**
 * A cache of the last applied settings on disk, so that a process can start without the control
 * plane. Secrets are encrypted with a key derived from the token; anyone who has the token could
 * also get them from the control plane. Without a token, secrets are not cached.
 */
import { hash } from 'node:crypto'
import { join } from 'node:path'
import {
  FileCache,
  findCopyFolder,
  flatLayout,
  type AppContext,
  type SettingTexts,
} from '@settee/boot/internal'
import { hashText, messageOf, Secret } from '@settee/kit/internal'
import * as v from 'valibot'
import { State } from '../protocol/messages.ts'
import { minKeyLength, Vault } from '../server/vault.ts'
import { CacheOrigin, originOf } from './cache-origin.ts'

const CacheFile = v.object({
  /** The state without the values of `secretKeys`. */
  state: State,
  secretKeys: v.array(v.string()),
  /** The complete state, including secrets, in encrypted form. */
  sealed: v.optional(v.string()),
  /** Absent if release 0.2.0 has written the file, or the settings come from Nacos. */
  origin: v.optional(CacheOrigin),
})

export interface CachedSettings {
  readonly state: State
  /** The keys of published values that were left out of `state`. */
  readonly secretKeys: readonly string[]
  readonly origin?: CacheOrigin | undefined
}

/** Returns undefined if the process has no cache folder. */
export function findCache(ctx: AppContext, nacos: Secret): SettingsCache | undefined {
  const folder = findCopyFolder(ctx)
  if (folder === undefined) return undefined
  if (!folder.isShared) return new SettingsCache(ctx, folder.dir, [], nacos.isEmpty)
  const url = URL.parse(nacos.reveal())
  const sources = url ? [url.origin + url.search] : ctx.controlPlane.urls.toSorted()
  return new SettingsCache(ctx, folder.dir, sources, nacos.isEmpty)
}

/**
 * Creates a vault with one key per accepted token, so that each of these tokens can decrypt the
 * cache. Short tokens are not used, because an attacker who has the file could guess them by brute
 * force.
 */
function createTokenVault({ token }: AppContext): Vault | undefined {
  const keys = token.accepted
    .map((one) => one.reveal())
    .filter(({ length }) => length >= minKeyLength)
    .map((text) => hash('sha256', `settee settings copy ${text}`))
  return keys.length === 0 ? undefined : new Vault(new Secret(keys.join()), null)
}

export class SettingsCache {
  readonly path: string
  readonly #ctx: AppContext
  readonly #hasOrigin: boolean
  readonly #file: FileCache<State, CachedSettings>

  /**
   * @param sources the addresses that the settings come from, if `dir` is the shared default
   *   folder; otherwise empty.
   * @param hasOrigin whether the file records the control plane that the settings come from.
   */
  constructor(ctx: AppContext, dir: string, sources: readonly string[], hasOrigin = false) {
    const { name, namespace, zone, labels } = ctx.identity
    // A canary instance may share the folder with other instances, but must not share their cache
    // file.
    const identityHash = hashText(JSON.stringify([namespace, zone, labels, ...sources]))
    this.#ctx = ctx
    this.#hasOrigin = hasOrigin
    this.#file = new FileCache({
      path: join(dir, `settings-${encodeURIComponent(name)}-${identityHash}.json`),
      layout: flatLayout,
      encode: (state) => this.#encode(state),
      decode: (content) => this.#decode(content),
      isShared: sources.length > 0,
      onIgnored: (reason) =>
        ctx.log.warn(`the settings cache "${this.path}" is ignored: ${reason}`),
      onWriteFailed(error, isRepeated) {
        const message = `the settings cache cannot be written: ${messageOf(error)}; choose another folder with --config.copy-dir`
        if (!isRepeated) ctx.log.warn(message)
      },
    })
    this.path = this.#file.path
  }

  get #vault(): Vault | undefined {
    return createTokenVault(this.#ctx)
  }

  /** Returns undefined if there is no cache file. Rejects if the file cannot be read. */
  read(): Promise<CachedSettings | undefined> {
    return this.#file.read()
  }

  /** Never rejects. Without `state`, it repeats a write that has failed. */
  save(state?: State): Promise<void> {
    return this.#file.save(state)
  }

  #decode(content: unknown): CachedSettings {
    const { sealed, ...plain } = v.parse(CacheFile, content)
    const decrypted = sealed && this.#vault?.decrypt(this.#ctx.identity.name, sealed)
    return decrypted
      ? { ...plain, state: v.parse(State, JSON.parse(decrypted.text)), secretKeys: [] }
      : plain
  }

  async #encode(state: State): Promise<object> {
    const { schema } = this.#ctx.settings
    // Treats undeclared keys as secrets, because another version of the program may declare them as
    // secrets.
    const isNonSecret = ([key]: [string, string]) => (schema[key]?.type ?? 'secret') !== 'secret'
    const plain = (texts: SettingTexts) =>
      Object.fromEntries(Object.entries(texts).filter(isNonSecret))
    const trial = state.trial && { ...state.trial, texts: plain(state.trial.texts) }
    const texts = plain(state.texts)
    const secretKeys = Object.keys(state.texts).filter((key) => !Object.hasOwn(texts, key))
    const hasNoSecrets =
      secretKeys.length === 0 && Object.entries(state.trial?.texts ?? {}).every(isNonSecret)
    const sealed = hasNoSecrets
      ? undefined
      : await this.#vault?.encrypt(this.#ctx.identity.name, JSON.stringify(state))
    const origin = this.#hasOrigin ? originOf(this.#ctx) : undefined
    return { state: { ...state, texts, trial }, secretKeys, sealed, origin }
  }
}
