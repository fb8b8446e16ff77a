/** Dapr's rules for state, on the stores of `@settee/state`. */
import { currentContext, isSetteeError, messageOf } from '@settee/kit/internal'
import { byteStore, stateError, type StateOperation } from '@settee/state/internal'
import { createIgnorer, refuseMetadata, type Ignore } from '../api/request-metadata.ts'
import { ComponentMap } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { badRequest } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import { splitProjections, type OutboxEvent } from '../outbox/events.ts'
import { Outbox } from '../outbox/outbox.ts'
import { withPolicy, type ResilientStore } from '../resiliency/state.ts'
import { Metadata, readStoreOptions } from './components.ts'
import type { Entry, RequestMetadata, Write } from './interface.ts'

interface Store {
  readonly bytes: ResilientStore
  readonly defaultTtlSeconds: number | undefined
}

export class StateService {
  readonly ignore: Ignore
  readonly outbox: Outbox
  readonly #stores: ComponentMap<Store>

  constructor(runtime: BlockHost, components: readonly Component[]) {
    const { ctx, appId, resiliency } = runtime
    this.outbox = new Outbox(runtime, (name) => this.#find(name).bytes)
    this.ignore = createIgnorer(ctx.log.warn, 'a state store')
    this.#stores = new ComponentMap(
      components,
      'state',
      (component) => ({
        bytes: withPolicy(
          byteStore(ctx, readStoreOptions(component, appId, ctx.log.warn)),
          resiliency.forComponent(component.name, 'Statestore', 'Outbound'),
        ),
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

  /**
   * Applies all writes in order, or none, and publishes them if the store has an outbox.
   * @param valueForm `json` if the values are the JSON text of an HTTP request.
   */
  async transact(
    storeName: string,
    all: readonly Write[],
    valueForm: 'json' | 'bytes' = 'bytes',
  ): Promise<void> {
    if (!this.outbox.isEnabled(storeName)) return this.#write(storeName, all)
    const { writes, events } = splitProjections(all, valueForm)
    // The other metadata describes the event.
    const stored = writes.map((write) => ({
      ...write,
      metadata: { ttlInSeconds: write.metadata?.['ttlInSeconds'] ?? '' },
    }))
    await this.#write(storeName, stored, events)
  }

  async #write(
    storeName: string,
    writes: readonly Write[],
    events: readonly OutboxEvent[] = [],
  ): Promise<void> {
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
    const operations = writes.map((write) => toOperation(write, store))
    if (events.length === 0) await store.bytes.transaction(operations)
    else await this.outbox.commit(storeName, operations, events)
  }

  /** As in Dapr, a write whose condition fails does not prevent the others. */
  async save(storeName: string, writes: readonly Write[]): Promise<void> {
    try {
      return await this.#write(storeName, writes)
    } catch (error) {
      if (writes.length === 1 || !isMismatch(error)) throw error
    }
    const refusedKeys: string[] = []
    for (const write of writes) {
      await this.#write(storeName, [write]).catch((error: unknown) => {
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
