/** Dapr's rules for state, on the stores of `@settee/state`. */
import { currentContext, isSetteeError, messageOf } from '@settee/kit/internal'
import { byteStore, stateError, type StateOperation, type StateStore } from '@settee/state/internal'
import { createIgnorer, refuseMetadata, type Ignore } from '../api/request-metadata.ts'
import { ComponentMap } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { badRequest } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { Metadata, readStoreOptions } from './components.ts'
import type { Entry, RequestMetadata, Write } from './interface.ts'

interface Store {
  readonly bytes: StateStore<Uint8Array>
  readonly defaultTtlSeconds: number | undefined
}

export class StateService {
  readonly ignore: Ignore
  readonly #stores: ComponentMap<Store>

  constructor({ ctx, appId }: BlockHost, components: readonly Component[]) {
    this.ignore = createIgnorer(ctx.log.warn, 'a state store')
    this.#stores = new ComponentMap(
      components,
      'state',
      (component) => ({
        bytes: byteStore(ctx, readStoreOptions(component, appId, ctx.log.warn)),
        defaultTtlSeconds: new Metadata(component).integer('ttlInSeconds', -1),
      }),
      ctx.log.warn,
    )
  }

  /** `contentType` and `partitionKey` are hints that SDKs send for other stores. */
  checkMetadata(metadata: RequestMetadata, allowsTtl = false): void {
    for (const name in metadata) {
      if (name === 'contentType' || name === 'partitionKey') continue
      if (name === 'ttlInSeconds' && allowsTtl) continue
      // An item that is meant only for the outbox must not be stored.
      if (name === 'outbox.projection') refuseMetadata({ [name]: '' }, 'this request')
      this.ignore('metadata', name)
    }
  }

  get(storeName: string, key: string): Promise<Entry | undefined> {
    checkKey(storeName, key)
    return this.#find(storeName).bytes.get(key)
  }

  getMany(storeName: string, keys: readonly string[]): Promise<(Entry | undefined)[]> {
    for (const key of keys) checkKey(storeName, key)
    return this.#find(storeName).bytes.getMany(keys)
  }

  /** Applies all writes in order, or none. */
  async transact(storeName: string, writes: readonly Write[]): Promise<void> {
    const store = this.#find(storeName)
    for (const { key, metadata = {} } of writes) {
      checkKey(storeName, key)
      this.checkMetadata(metadata, true)
    }
    if (currentContext().xid !== undefined) {
      throw badRequest(
        'a rollback cannot undo a write to a state store; send the request without the xid, or write in a TCC action',
      )
    }
    await store.bytes.transaction(writes.map((write) => toOperation(write, store)))
  }

  /** As in Dapr, a write whose condition fails does not prevent the others. */
  async save(storeName: string, writes: readonly Write[]): Promise<void> {
    try {
      return await this.transact(storeName, writes)
    } catch (error) {
      if (writes.length === 1 || !isMismatch(error)) throw error
    }
    const refusedKeys: string[] = []
    for (const write of writes) {
      await this.transact(storeName, [write]).catch((error: unknown) => {
        if (isMismatch(error)) return refusedKeys.push(write.key)
        throw stateError(
          'SETTEE_STATE_OUTCOME_UNKNOWN',
          `the items before the key ${JSON.stringify(write.key)} may have been written; at that key: ${messageOf(error)}`,
        )
      })
    }
    if (refusedKeys.length === 0) return
    throw stateError(
      'SETTEE_STATE_ETAG_MISMATCH',
      `etag mismatch for ${refusedKeys.length} of ${writes.length} items, and the others were written; read these keys again: ${JSON.stringify(refusedKeys.slice(0, 20))}`,
    )
  }

  #find(storeName: string): Store {
    return this.#stores.get(storeName, 'ERR_STATE_STORE_NOT_FOUND')
  }
}

function isMismatch(error: unknown): boolean {
  return isSetteeError(error) && error.code === 'SETTEE_STATE_ETAG_MISMATCH'
}

function toOperation(write: Write, store: Store): StateOperation<Uint8Array> {
  const { key, value, metadata = {} } = write
  const etag = write.etag || undefined
  if (value === undefined) return { kind: 'delete', key, etag }
  const ttlText = metadata['ttlInSeconds'] || String(store.defaultTtlSeconds ?? -1)
  if (!/^(-1|\d{1,10})$/.test(ttlText)) {
    throw badRequest(
      `ttlInSeconds must be a whole number of seconds, or -1 for no expiry, not ${JSON.stringify(ttlText.slice(0, 100))}`,
    )
  }
  const ttlMs = Number(ttlText) > 0 ? Number(ttlText) * 1000 : undefined
  return { kind: 'set', key, value, etag, ttlMs, createOnly: write.isFirstWrite && !etag }
}

function checkKey(storeName: string, key: string): void {
  if (!key.includes('||')) return
  const field = key.slice(0, 200)
  const details = {
    daprReason: 'DAPR_STATE_ILLEGAL_KEY',
    resourceType: 'state',
    resourceName: storeName,
    field,
  }
  throw stateError('SETTEE_STATE_BAD_OPTION', `input key/keyPrefix '${field}' can't contain '||'`, {
    details,
  })
}

/** Returns the metadata of a response. */
export function describeExpiry(entry: Entry | undefined): { ttlExpireTime: string } | undefined {
  if (entry?.expiresAtMs === undefined) return undefined
  return { ttlExpireTime: new Date(entry.expiresAtMs).toISOString().replace(/\.\d+/, '') }
}

/** Returns whether the operation of a transaction writes a value. */
export function isUpsert(operation: string): boolean {
  if (operation === 'upsert' || operation === 'delete') return operation === 'upsert'
  throw badRequest(
    `operation type ${JSON.stringify(operation.slice(0, 100))} not supported; use upsert or delete`,
    'ERR_NOT_SUPPORTED_STATE_OPERATION',
  )
}
