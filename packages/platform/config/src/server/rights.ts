/** Decides who may use the settings of an application, and Settee's own documents. */
import { documentOwnerOf, SetteeError } from '@settee/kit/internal'
import type { Access, AccessResources, Caller, InternalAccess } from '@settee/kit/internal'
import { settingsGroup } from '../api.ts'
import type { Document } from '../core/store.ts'
import { contentOf, isSecret, parseValues } from './values.ts'

/** A changed document is a new object, so thousands of instances share one result. */
const secretKeys = new WeakMap<Document, readonly string[]>()

export function internalGroupError(group: string): SetteeError {
  const message = `the group ${group} holds Settee's own state; use the commands of its module, or settee apply`
  return new SetteeError('SETTEE_ACCESS_DENIED', false, message)
}

/** The application under whose name rules protect a document. */
export function ownerOf({ group, dataId }: { group: string; dataId: string }): string {
  return group === settingsGroup ? dataId : documentOwnerOf(dataId)
}

/** Whether the document is one like Spring's `order-dev.yaml`, and no service has a longer part of its name. */
export function isOwnProfile(
  access: InternalAccess,
  caller: string | undefined,
  key: { group: string; dataId: string },
): boolean {
  const name = ownerOf(key)
  if (key.group === settingsGroup || caller === undefined || !name.startsWith(`${caller}-`))
    return false
  const ends = [...name.matchAll(/-|$/g)].map(({ index }) => index)
  return !ends.some((end) => end > caller.length && access.hasToken?.(name.slice(0, end)))
}

export function describeResources(listDocuments: () => readonly Document[]): AccessResources {
  return {
    listNames: { settings: () => listDocuments().map(({ key }) => ownerOf(key)) },
    check(access, action, resource, key, caller) {
      if (action !== 'read' && action !== 'readSecrets') return
      const document = listDocuments().find((one) => one.key.dataId === resource)
      const owner = document === undefined ? documentOwnerOf(resource) : ownerOf(document.key)
      if (action === 'readSecrets') access.permission(action, owner, key).check(undefined)
      const isOwn = document !== undefined && isOwnProfile(access, caller, document.key)
      access.permission('read', owner).check(undefined, isOwn)
    },
  }
}

/**
 * A caller gets all values or none, so that it never runs with the default of a secret.
 *
 * @param contents the versions that the caller would receive. Default: the current version, and
 *   that of a running rollout.
 */
export function checkRead(
  access: Access,
  caller: Caller | undefined,
  document: Document,
  contents?: readonly (string | null)[],
): SetteeError | undefined {
  const application = document.key.dataId
  const readError = access.permission('read', application).check(caller)
  if (readError !== undefined) return readError
  for (const key of contents ? findSecretKeys(document, contents) : secretKeysOf(document)) {
    const error = access.permission('readSecrets', application, key).check(caller)
    // The message starts with the bare key. After "secret:", the log would mask the caller's name.
    if (error !== undefined)
      return new SetteeError(
        error.code,
        error.retryable,
        `${key} is a secret, and ${error.message}`,
      )
  }
  return undefined
}

function secretKeysOf(document: Document): readonly string[] {
  if (!secretKeys.has(document)) {
    const contents = [contentOf(document), contentOf(document, document.rollout?.version)]
    secretKeys.set(document, findSecretKeys(document, contents))
  }
  return secretKeys.get(document)!
}

function findSecretKeys(document: Document, contents: readonly (string | null)[]): string[] {
  const entries = contents.flatMap((content) => Object.entries(parseValues(content)))
  const secrets = entries.filter(([key, value]) => isSecret(document, key, value))
  return [...new Set(secrets.map(([key]) => key))]
}
