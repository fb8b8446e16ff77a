/**
 * Gives a document store the semantics of Nacos, for both the HTTP and the gRPC port. In those
 * protocols, the MD5 of a document identifies its content.
 */
import { hash } from 'node:crypto'
import { isSetteeError, type Caller } from '@settee/kit/internal'
import { errorCodes, refusal } from './errors.ts'
import { requirePassword, type NacosCaller } from './login.ts'
import { textOf, type ConfigKey, type Fields } from './payload.ts'

export interface StoredConfig {
  readonly content: string
  readonly type: string
  readonly version: number
  /** In ms since the Unix epoch. */
  readonly at: number
}

export interface ConfigVersion {
  readonly version: number
  /** null if this version removed the document. */
  readonly content: string | null
  readonly by: string
  readonly at: number
}

/** The storage behind the configuration service. */
export interface ConfigStore {
  /**
   * Returns the same id for all keys that name one document, such as a key with the tenant `public`
   * and a key with an empty tenant.
   */
  idOf(key: ConfigKey): string
  read(key: ConfigKey): StoredConfig | undefined
  /** Returns the keys of all documents, with an empty tenant for `public`. Default: none. */
  listKeys?(): readonly ConfigKey[]
  /** Returns the stored versions of a document, oldest first. Default: none. */
  listVersions?(key: ConfigKey): readonly ConfigVersion[]
  /** Returns the error if access rules forbid `caller` to read the document. Default: allowed. */
  checkRead?(key: ConfigKey, caller: Caller | undefined): Error | undefined
  /**
   * Resolves when the write is durable; null removes the document. Rejects unless the current
   * version is `ifVersion` (0 means absent). The client receives the message of a SetteeError.
   */
  write(
    key: ConfigKey,
    content: string | null,
    options: { by: string; type?: string | undefined; ifVersion?: number | undefined },
  ): Promise<unknown>
  /** Calls `listener` with the id of each document that may have changed. */
  onChange(listener: (id: string) => void): unknown
}

/**
 * A document that a client listens to: its key as the client spells it, and the MD5 of the content
 * that the client has.
 */
export interface ListenedConfig {
  readonly key: ConfigKey
  /** Empty if the client has no content. */
  readonly md5: string
  readonly caller?: Caller | undefined
}

const namePattern = /^[^\p{C}]{0,256}$/u
const md5Length = 32
/**
 * Requests with these fields are refused. Ignoring the fields would publish a beta release to all
 * clients, or lose an encryption key.
 */
const unsupportedFields = ['betaIps', 'tag', 'grayName', 'encryptedDataKey']

export function readKey(fields: Fields): ConfigKey {
  const key = {
    dataId: textOf(fields['dataId']),
    group: textOf(fields['group']),
    tenant: textOf(fields['tenant']),
  }
  if (key.dataId && key.group && Object.values(key).every((one) => namePattern.test(one)))
    return key
  throw refusal(
    errorCodes.invalid,
    'dataId and group are required, and each name must have at most 256 printable characters',
  )
}

export function readListenedConfig(fields: Fields, caller?: Caller): ListenedConfig {
  const md5 = textOf(fields['md5'])
  if (md5.length > md5Length)
    throw refusal(errorCodes.invalid, `an md5 must have at most ${md5Length} digits`)
  return { key: readKey(fields), md5, caller }
}

export class Configs {
  readonly #store: ConfigStore
  /** MD5 by document id. It holds only existing documents, so the store bounds its size. */
  readonly #digests = new Map<string, string>()
  readonly #watchers = new Map<string, Set<() => void>>()

  constructor(store: ConfigStore) {
    this.#store = store
    store.onChange((id) => {
      this.#digests.delete(id)
      for (const notify of this.#watchers.get(id) ?? []) notify()
    })
  }

  read(key: ConfigKey, caller?: Caller): StoredConfig & { readonly md5: string } {
    this.#assertReadable(key, caller)
    const storedConfig = this.#store.read(key)
    if (storedConfig === undefined) throw refusal(errorCodes.noConfig, 'config data not exist')
    return { ...storedConfig, md5: this.md5Of(key) }
  }

  /** Returns the keys of the documents that the caller may read; without a tenant, of all tenants. */
  list(tenant: string | undefined, caller: Caller | undefined): ConfigKey[] {
    const isWanted = (key: ConfigKey): boolean =>
      tenant === undefined || this.#store.idOf(key) === this.#store.idOf({ ...key, tenant })
    return (this.#store.listKeys?.() ?? []).filter((key) => {
      if (!isWanted(key)) return false
      const denial = this.#store.checkRead?.(key, caller)
      // A retryable error means that the rules are unknown, which must not shorten the list.
      if (isSetteeError(denial) && denial.retryable) throw denial
      return denial === undefined
    })
  }

  listVersions(key: ConfigKey, caller: Caller | undefined): readonly ConfigVersion[] {
    this.#assertReadable(key, caller)
    return this.#store.listVersions?.(key) ?? []
  }

  #assertReadable(key: ConfigKey, caller: Caller | undefined): void {
    const denial = this.#store.checkRead?.(key, caller)
    if (denial !== undefined) throw denial
  }

  /** @param content null removes the document. */
  async write(fields: Fields, content: string | null, client: NacosCaller): Promise<void> {
    requirePassword(client, 'configs')
    const key = readKey(fields)
    const unsupportedField = unsupportedFields.find((name) => textOf(fields[name]) !== '')
    if (unsupportedField) throw refusal(errorCodes.invalid, `${unsupportedField} is not supported`)
    if (content === '') throw refusal(errorCodes.invalid, 'content is required')
    const md5 = textOf(fields['casMd5'])
    const ifVersion = md5 === '' ? undefined : (this.#store.read(key)?.version ?? 0)
    // A missing document is created regardless of the MD5, because clients have no other way to
    // create a document only if it is absent.
    if (ifVersion && this.md5Of(key) !== md5) {
      throw refusal(errorCodes.conflict, `"${key.dataId}" has changed; read it, and try again`)
    }
    try {
      await this.#store.write(key, content, {
        by: client.by,
        type: textOf(fields['type']) || undefined,
        ifVersion,
      })
    } catch (error) {
      throw isSetteeError(error) && !error.retryable
        ? refusal(errorCodes.invalid, error.message)
        : error
    }
  }

  /** False for a client that may not read the document, so that it learns nothing about it. */
  isStale({ key, md5, caller }: ListenedConfig): boolean {
    return this.md5Of(key) !== md5 && this.#store.checkRead?.(key, caller) === undefined
  }

  /**
   * Calls `notify` whenever the document may have changed.
   * @returns a function that unsubscribes.
   */
  watch(key: ConfigKey, notify: () => void): () => void {
    const id = this.#store.idOf(key)
    const watchers = this.#watchers.get(id) ?? new Set()
    this.#watchers.set(id, watchers.add(notify))
    return () => {
      if (watchers.delete(notify) && watchers.size === 0) this.#watchers.delete(id)
    }
  }

  md5Of(key: ConfigKey): string {
    const id = this.#store.idOf(key)
    const uncachedConfig = this.#digests.has(id) ? undefined : this.#store.read(key)
    if (uncachedConfig !== undefined) this.#digests.set(id, hash('md5', uncachedConfig.content))
    return this.#digests.get(id) ?? ''
  }
}
