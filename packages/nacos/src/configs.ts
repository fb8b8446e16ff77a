/** A store of documents as Nacos shows it, over whichever port: known by the MD5 of their content. */
import { hash } from 'node:crypto'
import { isSetteeError } from '@settee/kit'
import { errorCodes, refusal } from './errors.ts'
import { textOf, type ConfigKey, type Fields } from './payload.ts'

export interface StoredConfig {
  readonly content: string
  readonly type: string
  readonly version: number
  /** In ms since the Unix epoch. */
  readonly at: number
}

/** Who keeps the documents. */
export interface ConfigStore {
  /** The same text for all keys that mean one document, as the tenants `public` and empty do. */
  idOf(key: ConfigKey): string
  read(key: ConfigKey): StoredConfig | undefined
  /**
   * Resolves when it is durable; null removes. Rejects unless `ifVersion` holds (0 is none). The
   * client is told the message of a SetteeError.
   */
  write(
    key: ConfigKey,
    content: string | null,
    options: { by: string; type?: string | undefined; ifVersion?: number | undefined },
  ): Promise<unknown>
  /** Tells the id of each document that may have changed. */
  onChange(listener: (id: string) => void): unknown
}

/** A document that a client listens to, as it spells it, and what it has of it. */
export interface Held {
  readonly key: ConfigKey
  /** Empty: nothing. */
  readonly md5: string
}

const nameForm = /^[^\p{C}]{0,256}$/u
const md5Length = 32
/** Passed over, these would give to all what is meant for some, or lose the key of a content. */
const unsupportedFields = ['betaIps', 'tag', 'grayName', 'encryptedDataKey']

export function readKey(fields: Fields): ConfigKey {
  const key = {
    dataId: textOf(fields['dataId']),
    group: textOf(fields['group']),
    tenant: textOf(fields['tenant']),
  }
  if (key.dataId && key.group && Object.values(key).every((one) => nameForm.test(one))) return key
  throw refusal(
    errorCodes.invalid,
    'dataId and group are needed; a name has at most 256 visible characters',
  )
}

export function readHeld(fields: Fields): Held {
  const md5 = textOf(fields['md5'])
  if (md5.length > md5Length) throw refusal(errorCodes.invalid, `an md5 has ${md5Length} digits`)
  return { key: readKey(fields), md5 }
}

export class Configs {
  readonly #store: ConfigStore
  /** Of documents that exist, so the store bounds it. */
  readonly #digests = new Map<string, string>()
  readonly #watchers = new Map<string, Set<() => void>>()

  constructor(store: ConfigStore) {
    this.#store = store
    store.onChange((id) => {
      this.#digests.delete(id)
      for (const tell of this.#watchers.get(id) ?? []) tell()
    })
  }

  read(key: ConfigKey): StoredConfig & { readonly md5: string } {
    const stored = this.#store.read(key)
    if (stored === undefined) throw refusal(errorCodes.noConfig, 'config data not exist')
    return { ...stored, md5: this.md5Of(key) }
  }

  /** @param content null removes. */
  async write(fields: Fields, content: string | null, by: string): Promise<void> {
    const key = readKey(fields)
    const unsupported = unsupportedFields.find((name) => textOf(fields[name]) !== '')
    if (unsupported) throw refusal(errorCodes.invalid, `${unsupported} is not supported`)
    if (content === '') throw refusal(errorCodes.invalid, 'content is needed')
    const md5 = textOf(fields['casMd5'])
    const ifVersion = md5 === '' ? undefined : (this.#store.read(key)?.version ?? 0)
    // What does not exist is made whatever the MD5 is: clients have no other way to say "if none".
    if (ifVersion && this.isStale({ key, md5 })) {
      throw refusal(errorCodes.conflict, `${key.dataId} has changed; read it, and try again`)
    }
    try {
      await this.#store.write(key, content, {
        by,
        type: textOf(fields['type']) || undefined,
        ifVersion,
      })
    } catch (error) {
      throw isSetteeError(error) && !error.retryable
        ? refusal(errorCodes.invalid, error.message)
        : error
    }
  }

  isStale({ key, md5 }: Held): boolean {
    return this.md5Of(key) !== md5
  }

  /** Tells whenever the document may have changed. @returns ends it. */
  watch(key: ConfigKey, tell: () => void): () => void {
    const id = this.#store.idOf(key)
    const watchers = this.#watchers.get(id) ?? new Set()
    this.#watchers.set(id, watchers.add(tell))
    return () => {
      if (watchers.delete(tell) && watchers.size === 0) this.#watchers.delete(id)
    }
  }

  md5Of(key: ConfigKey): string {
    const id = this.#store.idOf(key)
    const unknown = this.#digests.has(id) ? undefined : this.#store.read(key)
    if (unknown !== undefined) this.#digests.set(id, hash('md5', unknown.content))
    return this.#digests.get(id) ?? ''
  }
}
