/** Locks and sequences, for all protocols. */
import { isSetteeError } from '@settee/kit/internal'
import { locks, sequences, type Locks, type Sequences } from '@settee/state/internal'
import { createIgnorer, type Ignore } from '../api/request-metadata.ts'
import { ComponentMap } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { badRequest } from '../errors.ts'
import { asJsonText, splitJsonObject } from '../protocol/json.ts'
import type { BlockHost } from '../block-host.ts'
import type { Policy } from '../resiliency/policy.ts'
import { Metadata, readStoreOptions } from './components.ts'

export interface LockRequest {
  readonly storeName: string
  readonly resourceId: string
  readonly lockOwner: string
  readonly expiryInSeconds: number
}

/** The numbers of the response, which are the same in Dapr and Layotto. */
const statusNumbers = { released: 0, renewed: 0, 'not-locked': 1, 'other-owner': 2 }

/** The longest timer, about 24 days. */
const maxSeconds = 2_147_483

/** A retry would get another answer than an attempt that has taken effect. */
const onlyAfterRefusal = { isRepeatable: () => false }

interface LockStore {
  readonly locks: Locks
  readonly policy: Policy
  readonly waitInSeconds: number
  readonly renewsIfOwner: boolean
}

export class LockService {
  readonly ignore: Ignore
  readonly #stores: ComponentMap<LockStore>

  constructor({ ctx, appId, resiliency }: BlockHost, components: readonly Component[]) {
    this.ignore = createIgnorer(ctx.log.warn, 'a lock store or a sequencer')
    this.#stores = new ComponentMap(
      components,
      'lock',
      (component) => ({
        locks: locks(ctx, readStoreOptions(component, appId, ctx.log.warn)),
        policy: resiliency.forComponent(component.name, 'Lock', 'Outbound'),
        waitInSeconds: new Metadata(component).integer('waitInSeconds', 0, maxSeconds) ?? 0,
        renewsIfOwner: new Metadata(component).flag('renewIfOwner'),
      }),
      ctx.log.warn,
    )
  }

  /** A renewal keeps the holder's fencing token, and does not return it. */
  async tryLock(
    request: LockRequest,
    waitInSeconds: number | undefined,
    caller: { readonly signal: AbortSignal },
  ): Promise<{ success: boolean; fencingToken?: string }> {
    const store = this.#find(request)
    const leaseMs = toMs('expiryInSeconds', request.expiryInSeconds, 1)
    const waitMs = toMs('waitInSeconds', waitInSeconds ?? store.waitInSeconds, 0)
    if (store.renewsIfOwner && (await this.renew(request)) === 0) return { success: true }
    return store.policy.run(async (attempt) => {
      const signal = attempt.signal
        ? AbortSignal.any([caller.signal, attempt.signal])
        : caller.signal
      try {
        const options = { owner: request.lockOwner, leaseMs, waitMs, signal }
        const { token } = await store.locks.acquire(request.resourceId, options)
        return { success: true, fencingToken: String(token) }
      } catch (error) {
        const isHeld = isSetteeError(error) && error.code === 'SETTEE_STATE_LOCK_TIMEOUT'
        if (isHeld || (signal.aborted && error === signal.reason)) return { success: false }
        throw error
      }
    }, onlyAfterRefusal)
  }

  async renew(request: LockRequest): Promise<number> {
    const { resourceId, lockOwner, expiryInSeconds } = request
    const leaseMs = toMs('expiryInSeconds', expiryInSeconds, 1)
    return statusNumbers[await this.#find(request).locks.renew(resourceId, lockOwner, leaseMs)]
  }

  async unlock(request: LockRequest): Promise<number> {
    const { resourceId, lockOwner } = request
    const store = this.#find(request)
    const release = () => store.locks.release(resourceId, lockOwner)
    return statusNumbers[await store.policy.run(release, onlyAfterRefusal)]
  }

  #find({ storeName, resourceId, lockOwner }: LockRequest): LockStore {
    const store = this.#stores.get(storeName, 'ERR_LOCK_STORE_NOT_FOUND')
    if (resourceId !== '' && lockOwner !== '') return store
    const name = resourceId === '' ? 'ResourceId' : 'LockOwner'
    throw badRequest(`${name} is empty in lock store "${storeName}"`)
  }
}

function toMs(name: string, seconds: number, min: number): number {
  if (Number.isInteger(seconds) && seconds >= min && seconds <= maxSeconds) return seconds * 1000
  throw badRequest(`${name} must be a whole number from ${min} to ${maxSeconds}, not ${seconds}`)
}

export class SequenceService {
  readonly #stores: ComponentMap<{ sequences: Sequences; bounds: ReadonlyMap<string, bigint> }>

  constructor({ ctx, appId }: BlockHost, components: readonly Component[]) {
    this.#stores = new ComponentMap(
      components,
      'sequencer',
      (component) => ({
        sequences: sequences(ctx, readStoreOptions(component, appId, ctx.log.warn)),
        bounds: readBounds(new Metadata(component)),
      }),
      ctx.log.warn,
    )
  }

  /** Each number is greater than all earlier ones, which also satisfies Layotto's option WEAK. */
  next(storeName: string, key: string): Promise<bigint> {
    const store = this.#stores.get(storeName, 'ERR_SEQUENCER_NOT_FOUND')
    return store.sequences.next(key, { above: store.bounds.get(key) })
  }
}

function readBounds(metadata: Metadata): ReadonlyMap<string, bigint> {
  const json = asJsonText(Buffer.from(metadata.text('biggerThan') ?? '{}'))
  const fields = splitJsonObject(json ?? '')
  if (fields === undefined || [...fields.values()].some((text) => !/^\d{1,19}$/.test(text)))
    throw metadata.refuse('biggerThan', 'JSON such as {"order": 5000}')
  return new Map([...fields].map(([key, text]) => [key, BigInt(text)]))
}
