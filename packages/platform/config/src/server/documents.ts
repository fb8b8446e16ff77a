/** Access to the documents for other protocols, such as Nacos. */
import type { Difference } from '@settee/boot/internal'
import type { Release } from '../api.ts'
import { idOf, versionOf, type Document, type DocumentKey, type Version } from '../core/store.ts'
import { refused } from '../errors.ts'
import type { OwnDocuments } from './own-documents.ts'
import { publish } from './publish.ts'
import type { Components } from './components.ts'
import { showContent } from './values.ts'

/** Changes are validated and written to the change log, like those of the admin API. */
export interface Documents {
  readonly own: OwnDocuments
  /** Returns the current version with secrets hidden, or undefined if there is none. */
  read(key: DocumentKey): { content: string; type: string; version: number; at: number } | undefined
  /** Returns the keys of the documents that {@link read} finds. */
  listKeys?(): DocumentKey[]
  /** Returns the versions that all instances have had, oldest first, with secrets hidden. */
  listVersions?(key: DocumentKey): Version[]
  /**
   * Resolves with the new version number once the change is durable. If `content` is null, the
   * document is removed. Rejects with SETTEE_CONFIG_CONFLICT if `ifVersion` (0 means none) is not
   * the current version, or with SETTEE_CONFIG_LIMIT or SETTEE_CONFIG_REFUSED.
   */
  write(
    key: DocumentKey,
    content: string | null,
    options: {
      by: string
      why?: string
      type?: string | undefined
      ifVersion?: number | undefined
    },
  ): Promise<number>
  /** Like {@link write}, for a module's own JSON document. It adds nothing to the change log. */
  writeUnlogged(
    key: DocumentKey,
    content: string,
    options: { by: string; why: string; ifVersion?: number | undefined },
  ): Promise<Release>
  /**
   * Reports that a module cannot read this version of its own document. Only then may an operator
   * revert the document.
   */
  reportUnreadable(key: DocumentKey, version: number): void
  /**
   * Calls `listener` for each document that may have changed.
   * @returns a function that unsubscribes.
   */
  onChange(listener: (key: DocumentKey) => void): () => void
}

const maxNameLength = 256

export function createDocuments(components: Components): Documents {
  const { store, ctx } = components
  return {
    own: store.own,
    read(key) {
      const document = store.get(key)
      const current = versionOf(document)
      if (current === undefined || current.content === null) return undefined
      const { content, type, version, at } = current
      return { content: showContent(document, content), type, version, at }
    },
    listKeys: () =>
      [...store.documents.values()]
        .filter((document) => typeof versionOf(document)?.content === 'string')
        .map(({ key }) => key),
    listVersions(key) {
      const document = store.get(key)
      return document.versions
        .filter(({ version, isTakenBack }) => version <= document.version && !isTakenBack)
        .map((one) => ({ ...one, content: one.content && showContent(document, one.content) }))
    },
    async write({ namespace, group, dataId }, content, { by, why = '', ...options }) {
      const key = { namespace, group, dataId }
      if (
        [namespace, group, dataId, by, options.type ?? ''].some((one) => one.length > maxNameLength)
      ) {
        throw refused(`a name may have at most ${maxNameLength} characters`)
      }
      const method = content === null ? 'remove' : 'publish'
      const message = `${method} ${dataId}`
      const startRecord = { by, why, module: 'config', method, request: key, message }
      return ctx.changes.record(startRecord, async () => {
        const endRecord = { message, before: '', after: '', undo: null }
        const describe = (difference: Difference): void => void Object.assign(endRecord, difference)
        const call = { by, why, describe }
        const { version } = await publish(components, store.get(key), { ...options, content }, call)
        return { result: version, end: endRecord }
      })
    },
    writeUnlogged(key, content, { by, why, ifVersion }) {
      const request = { content, type: 'json', ifVersion }
      return publish(components, store.get(key), request, { by, why, describe() {} })
    },
    reportUnreadable: (key, version) => void components.unreadableVersions.set(idOf(key), version),
    onChange(listener) {
      const notify = ({ key }: Document): void => listener(key)
      store.listeners.add(notify)
      return () => void store.listeners.delete(notify)
    },
  }
}
