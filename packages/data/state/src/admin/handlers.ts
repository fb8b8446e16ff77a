/** The handlers of the admin API. */
import { bootError, type ApiHandlers } from '@settee/boot/internal'
import type { ResponseOf } from '@settee/kit/internal'
import type { stateApi } from '../api.ts'
import type { Limits } from '../core/commands.ts'
import { applicationOf, type Lock } from '../core/state.ts'
import { quote, separator } from '../limits.ts'
import type { StateServer } from '../server/server.ts'

type Methods = typeof stateApi.methods

interface Filter {
  readonly application?: string | undefined
  /** Part of a name. */
  readonly text?: string | undefined
}

export function createHandlers(
  server: StateServer,
  readLimits: () => Limits,
): ApiHandlers<Methods> {
  function listHeldLocks(): [string, Lock][] {
    const { uptimeMs } = server
    return [...server.state.locks.entries].filter(([, lock]) => lock.expiresAtMs > uptimeMs)
  }

  function rowOf([key, lock]: [string, Lock]): ResponseOf<Methods['release']> {
    return {
      ...splitKey(key),
      owner: lock.owner,
      fencingToken: String(lock.token),
      acquiredAt: lock.acquiredAtMs,
      remainingMs: Math.max(lock.expiresAtMs - server.uptimeMs, 0),
    }
  }

  return {
    list() {
      const { usages, sizeBytes } = server.state
      const { maxBytes, maxApplicationBytes } = readLimits()
      const applications = [...usages]
        .map(([application, usage]) => ({ application, ...usage }))
        .toSorted((one, other) => other.sizeBytes - one.sizeBytes)
      return { applications, sizeBytes, maxBytes, maxApplicationBytes }
    },
    locks({ limit, skip, ...filter }) {
      const held = listHeldLocks().filter(([key]) => matches(key, filter))
      return { locks: held.slice(skip, skip + limit).map(rowOf), total: held.length }
    },
    sequences({ limit, skip, ...filter }) {
      const { sequences: all, usages } = server.state
      const { application, text } = filter
      const findAll = () => all.entries().filter(([key]) => matches(key, filter))
      const sequences = findAll()
        .drop(skip)
        .take(limit)
        .map(([key, last]) => ({ ...splitKey(key), last: String(last) }))
        .toArray()
      if (text) return { sequences, total: findAll().reduce((count) => count + 1, 0) }
      const total = application === undefined ? all.size : usages.get(application)?.sequenceCount
      return { sequences, total: total ?? 0 }
    },
    async release({ fencingToken }, { describe }) {
      // The token names one acquisition, so the operator cannot release a later owner's lock.
      const found = listHeldLocks().find(([, lock]) => String(lock.token) === fencingToken)
      const outcome =
        found && (await server.submitOwn({ kind: 'revoke', name: found[0], token: found[1].token }))
      if (outcome?.status !== 'done') {
        throw bootError(
          'SETTEE_HTTP_NOT_FOUND',
          `no lock is held with the fencing token ${quote(fencingToken)}; list the locks again`,
        )
      }
      const row = rowOf(found!)
      describe({
        message: `released the lock ${quote(row.name)} of ${quote(row.application)}, which ${quote(row.owner)} held`,
      })
      return row
    },
  }
}

function matches(key: string, { application, text }: Filter): boolean {
  if (application !== undefined && applicationOf(key) !== application) return false
  return !text || splitKey(key).name.includes(text)
}

function splitKey(key: string): Record<'application' | 'name', string> {
  const application = applicationOf(key)
  const name = application === '' ? key : key.slice(application.length + separator.length)
  return { application, name }
}
