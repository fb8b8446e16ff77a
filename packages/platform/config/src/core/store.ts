/**
 * The state machine that holds all documents and their versions. A `Document` is immutable, so code
 * that holds a reference always sees a consistent state. The terms namespace, group and dataId come
 * from Nacos.
 */
import { refuseUnknownKind, type Setting } from '@settee/kit/internal'
import type { Rollout } from './rollout.ts'
import { configCatalog } from '../message-catalog.ts'

export interface DocumentKey {
  /** The namespace `default` corresponds to `public` in Nacos. */
  readonly namespace: string
  readonly group: string
  readonly dataId: string
}

export interface Version {
  readonly version: number
  /** The version that was current when this one was created. */
  readonly base: number
  /** null if this version removed the document. */
  readonly content: string | null
  readonly type: string
  /** The publish time. It increases with each version, even if the clock is set back. */
  readonly at: number
  /** The user who published the version. `why` is the reason that the user gave. */
  readonly by: string
  readonly why: string
  /**
   * Set if the rollout of this version was rolled back. The field name is stored in the journal.
   */
  readonly isTakenBack?: true
}

/** The dynamic settings that an application declares, by full key. */
export type Declaration = Readonly<Record<string, DeclaredSetting>>
export interface DeclaredSetting {
  readonly type: Setting['type']
  readonly default: string
  readonly summary: string
  readonly schema: object | null
}

export interface Document {
  readonly key: DocumentKey
  /** The current version; 0 means none. */
  readonly version: number
  /** Oldest first. */
  readonly versions: readonly Version[]
  readonly declared: Declaration
  readonly rollout?: Rollout | undefined
  /** Set if an operator has forgotten the application. The next declaration or version clears it. */
  readonly isForgotten?: true
}

export interface PublishCommand extends Pick<Version, 'content' | 'type' | 'at' | 'by' | 'why'> {
  readonly kind: 'publish'
  readonly key: DocumentKey
  readonly ifVersion?: number | undefined
  readonly rollout?: Pick<Rollout, 'plan' | 'members' | 'before'> | undefined
}

/** Updates the rollout of `version`, provided that the rollout is still at `step`. */
export interface RolloutUpdate extends Pick<Rollout, 'version' | 'step'> {
  readonly kind: 'move'
  readonly key: DocumentKey
  readonly to: Partial<Pick<Rollout, 'state' | 'reason' | 'step' | 'since' | 'members' | 'before'>>
}

/** Forgetting is a field of this command and deletes nothing, so that version numbers continue. */
export interface DeclareCommand extends Pick<Document, 'key' | 'declared' | 'isForgotten'> {
  readonly kind: 'declare'
}

export type Command = PublishCommand | RolloutUpdate | DeclareCommand

const commandKinds: Record<Command['kind'], true> = { publish: true, move: true, declare: true }

export interface Refusal {
  readonly code: 'SETTEE_CONFIG_CONFLICT' | 'SETTEE_CONFIG_LIMIT'
  readonly message: string
}

/**
 * The limits of the store. Lengths are in characters. The limits are not configurable, because
 * replaying the journal with other limits could give a different state.
 */
export const storeLimits = {
  maxContentLength: 256 * 1024,
  maxVersions: 100,
  /** The total length of all versions of one document. */
  maxHistoryLength: 2 * 2 ** 20,
  maxDocuments: 10_000,
  /**
   * The total length of all documents. At this limit, the store drops old versions, and refuses a
   * change only if that does not free enough space.
   */
  maxTotalLength: 64 * 2 ** 20,
}

export function idOf({ namespace, group, dataId }: DocumentKey): string {
  return JSON.stringify([namespace, group, dataId])
}

export function versionOf(
  document: Document,
  versionNumber = document.version,
): Version | undefined {
  return document.versions.findLast(({ version }) => version === versionNumber)
}

export class Store {
  /** The documents by {@link idOf}, in the order of their last change. */
  readonly documents = new Map<string, Document>()
  readonly #limits: typeof storeLimits
  #length = 0
  #lengthWithoutHistory = 0

  constructor(limits = storeLimits) {
    this.#limits = limits
  }

  /** Returns a document without versions if the key is unknown. */
  get(key: DocumentKey): Document {
    const { namespace, group, dataId } = key
    const existing = this.documents.get(idOf(key))
    return existing ?? { key: { namespace, group, dataId }, version: 0, versions: [], declared: {} }
  }

  /** Returns the result that a command would have, without changing anything. */
  preview(command: Command): Document | Refusal {
    const oldDocument = this.get(command.key)
    if (command.kind === 'move') return applyMove(oldDocument, command)
    const { maxDocuments, maxTotalLength } = this.#limits
    const { isForgotten: _isForgotten, ...base } = oldDocument
    const newDocument =
      command.kind === 'publish'
        ? this.#applyPublish(base, command)
        : {
            ...base,
            declared: command.declared,
            ...(command.isForgotten && { isForgotten: true as const }),
          }
    if ('code' in newDocument) return newDocument
    const isNew = !this.documents.has(idOf(command.key))
    if (isNew && this.documents.size >= maxDocuments && !this.#findEvictable()) {
      return limitRefusal(
        `the limit of ${maxDocuments} documents is reached; remove some documents`,
      )
    }
    const growth =
      lengthOf(withoutHistory(newDocument)) - (isNew ? 0 : lengthOf(withoutHistory(oldDocument)))
    if (growth <= 0 || this.#lengthWithoutHistory + growth <= maxTotalLength) return newDocument
    return limitRefusal(
      `the documents would exceed the total limit of ${maxTotalLength} characters; remove some documents`,
    )
  }

  apply(command: Command): Document | Refusal {
    refuseUnknownKind('a record of the settings', command.kind, commandKinds)
    const newDocument = this.preview(command)
    if ('code' in newDocument) return newDocument
    this.#put(newDocument.key, undefined)
    if (this.documents.size >= this.#limits.maxDocuments) {
      this.#put(this.#findEvictable()!.key, undefined)
    }
    this.#put(newDocument.key, newDocument)
    for (const document of this.documents.values()) {
      if (this.#length <= this.#limits.maxTotalLength) break
      this.#put(document.key, withoutHistory(document))
    }
    return newDocument
  }

  restore(documents: readonly Document[]): void {
    for (const { key } of this.documents.values()) this.#put(key, undefined)
    for (const document of documents) this.#put(document.key, document)
  }

  #findEvictable(): Document | undefined {
    return [...this.documents.values()].find(isEvictable)
  }

  #put(key: DocumentKey, newDocument: Document | undefined): void {
    const oldDocument = this.documents.get(idOf(key))
    this.#length += lengthOf(newDocument) - lengthOf(oldDocument)
    this.#lengthWithoutHistory +=
      lengthOf(newDocument && withoutHistory(newDocument)) -
      lengthOf(oldDocument && withoutHistory(oldDocument))
    if (newDocument === undefined) this.documents.delete(idOf(key))
    else this.documents.set(idOf(key), newDocument)
  }

  #applyPublish(document: Document, command: PublishCommand): Document | Refusal {
    const { maxContentLength, maxVersions, maxHistoryLength } = this.#limits
    const { key, content, type, by, why, ifVersion = document.version } = command
    if (content !== null && content.length > maxContentLength) {
      return limitRefusal(
        `"${key.dataId}" has ${content.length} characters, but the limit is ${maxContentLength}`,
      )
    }
    if (document.rollout?.state === 'running') {
      const problem = `version ${document.rollout.version} of "${key.dataId}" is being rolled out`
      return conflictRefusal(
        `${problem}; wait for the rollout to end, or run settee config abort ${key.dataId}`,
      )
    }
    const currentVersion = versionOf(document)
    if (ifVersion !== document.version && !(ifVersion === 0 && currentVersion?.content === null)) {
      return conflictRefusal(
        configCatalog.format('config.versionConflict', {
          name: key.dataId,
          version: document.version,
          by: currentVersion?.by ?? 'nobody',
          expected: ifVersion,
        }),
      )
    }
    const lastVersion = document.versions.at(-1) ?? { version: 0, at: 0 }
    const [version, at] = [lastVersion.version + 1, Math.max(command.at, lastVersion.at + 1)]
    const newVersion = { version, base: document.version, content, type, at, by, why }
    let length = 0
    const versions = [newVersion, ...document.versions.toReversed()]
      .filter((one, index) => {
        length += lengthOfVersion(one)
        return (
          one === newVersion ||
          one === currentVersion ||
          (index < maxVersions && length <= maxHistoryLength)
        )
      })
      .toReversed()
    if (command.rollout === undefined) return { ...document, versions, version, rollout: undefined }
    const initialProgress = { version, state: 'running', reason: '', step: 0, since: at } as const
    return { ...document, versions, rollout: { ...command.rollout, ...initialProgress } }
  }
}

function applyMove(
  document: Document,
  { key, version, step, to }: RolloutUpdate,
): Document | Refusal {
  const { rollout } = document
  const isAcknowledged = rollout?.state === 'takenBack' && to.state === 'aborted'
  const canMove = rollout?.state === 'running' || isAcknowledged
  // A rollback is valid at any step.
  const isRollback = to.state === 'takenBack' || to.state === 'aborted'
  if (!canMove || rollout.version !== version || (rollout.step !== step && !isRollback)) {
    return conflictRefusal(`the rollout of "${key.dataId}" has advanced or ended in the meantime`)
  }
  return {
    ...document,
    version: to.state === 'released' ? version : document.version,
    versions: document.versions.map((one) =>
      isRollback && one.version === version ? { ...one, isTakenBack: true } : one,
    ),
    rollout: { ...rollout, ...to },
  }
}

/**
 * Returns the document without its history. The newest version is kept, so that no version number
 * is reused.
 */
function withoutHistory(document: Document): Document {
  const { version, versions } = document
  const keptVersions = versions.filter((one) => one.version === version || one === versions.at(-1))
  return { ...document, versions: keptVersions }
}

/**
 * Whether a document has been removed, or has declarations but no version. Such a document is
 * evicted when the store is full.
 */
function isEvictable({ versions }: Document): boolean {
  return (versions.at(-1)?.content ?? null) === null
}

function lengthOf(document: Document | undefined): number {
  if (document === undefined) return 0
  const { versions, declared } = document
  return versions.reduce((sum, one) => sum + lengthOfVersion(one), JSON.stringify(declared).length)
}

/** The approximate size of a version's numbers and field names in a snapshot. */
const versionOverhead = 100

function lengthOfVersion({ content, by, why }: Version): number {
  return (content?.length ?? 0) + by.length + why.length + versionOverhead
}

function conflictRefusal(message: string): Refusal {
  return { code: 'SETTEE_CONFIG_CONFLICT', message }
}

function limitRefusal(message: string): Refusal {
  return { code: 'SETTEE_CONFIG_LIMIT', message }
}
