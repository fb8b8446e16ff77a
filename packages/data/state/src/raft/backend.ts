/** State, locks and sequences in Settee's key-value store. A key's revision is its ETag. */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError, runWithContext } from '@settee/kit/internal'
import { connectKv, type KvClient, type KvCondition } from '@settee/kv/internal'
import type { StateBackend, WriteOperation } from '../backend.ts'
import { outcomeUnknown, readTooLarge, unavailable } from '../database.ts'
import { badOption, stateError } from '../errors.ts'
import { etagMismatch, stateLimits, tooLarge } from '../limits.ts'

const server = 'the key-value store'

/** Connects at the first call, with the TLS settings of the process and by default its token. */
export function createRaftBackend(ctx: AppContext, url: string, timeoutMs: number): StateBackend {
  const token = /[?&]token=/.test(url) ? undefined : ctx.token
  const options = { token, admission: ctx.admission, timeoutMs }
  let client: Promise<KvClient> | undefined
  async function run<Result>(call: (kv: KvClient) => Promise<Result>): Promise<Result> {
    client ??= runWithContext({}, () => connectKv(url, options)).catch((error: unknown) => {
      client = undefined
      throw error
    })
    return client.then(call).catch((error: unknown) => Promise.reject(toStateError(error)))
  }
  return {
    async read(keys) {
      const entries = keys.length === 0 ? [] : await run((kv) => kv.getMany(keys))
      const sizeBytes = entries.reduce((sum, entry) => sum + (entry?.value.length ?? 0), 0)
      if (sizeBytes > stateLimits.maxReadBytes) throw readTooLarge()
      return entries.map(
        (one) =>
          one && { value: one.value, etag: `${one.modifyRevision}`, expiresAtMs: one.expiresAtMs },
      )
    },
    async write(operations) {
      if (operations.length === 0) return []
      const checked = listStoredConditions(operations)
      const transaction = { if: checked.map(toCondition), do: operations.map(toOperation) }
      const { failedCondition, revision } = await run((kv) => kv.transaction(transaction))
      const failed = checked[failedCondition ?? -1]
      if (failed !== undefined) throw etagMismatch(failed.key, failed.etag)
      return operations.map(({ kind }) => (kind === 'set' ? String(revision) : ''))
    },
    acquire: (name, owner, leaseMs) => run((kv) => kv.acquireLock(name, owner, Math.ceil(leaseMs))),
    renew: (name, owner, leaseMs) => run((kv) => kv.renewLock(name, owner, Math.ceil(leaseMs))),
    release: (name, owner) => run((kv) => kv.releaseLock(name, owner)),
    reserve: (name, count, above) => run((kv) => kv.reserve(name, count, above)),
    close: async () => (await client?.catch(() => {}))?.close(),
  }
}

/**
 * The store checks all conditions before the first operation. So a condition on a key that an
 * earlier operation has written is decided here, as is an ETag that is not a revision.
 */
function listStoredConditions(operations: readonly WriteOperation[]): WriteOperation[] {
  const lastKinds = new Map<string, WriteOperation['kind']>()
  return operations.filter(({ kind, key, etag }) => {
    const earlier = lastKinds.get(key)
    lastKinds.set(key, kind)
    if (etag === undefined || (etag === null && earlier === 'delete')) return false
    if (earlier === undefined && (etag === null || /^[1-9]\d{0,14}$/.test(etag))) return true
    throw etagMismatch(key, etag)
  })
}

function toCondition({ key, etag }: WriteOperation): KvCondition {
  return etag === null ? { key, exists: false } : { key, modifyRevision: Number(etag) }
}

function toOperation(operation: WriteOperation) {
  if (operation.kind === 'delete') return { delete: operation.key }
  const { key, value, ttlMs } = operation
  return { put: key, value, ttlMs: ttlMs && Math.ceil(ttlMs) }
}

function toStateError(error: unknown): unknown {
  if (!isSetteeError(error) || error.code === 'SETTEE_ACCESS_DENIED') return error
  const { code, message } = error
  if (code === 'SETTEE_KV_OUTCOME_UNKNOWN') return outcomeUnknown(server, error)
  if (code === 'SETTEE_KV_FULL') return stateError('SETTEE_STATE_FULL', message)
  if (code.endsWith('_TOO_LARGE')) return tooLarge(message)
  if (code === 'SETTEE_KV_CROSS_RANGE')
    return badOption(`${message}; choose a key prefix that no split key of the store begins with`)
  return /_BAD_(OPTION|REQUEST)$/.test(code) ? badOption(message) : unavailable(server, error)
}
