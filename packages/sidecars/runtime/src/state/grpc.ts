/** The gRPC methods of Dapr and Layotto for state, locks and sequences. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { headerText } from '@settee/kit/internal'
import type { Decoded } from '@settee/protobuf/internal/schema'
import { unary, withoutContext } from '../api/grpc-method.ts'
import { daprService, empty, layottoService } from '../protocol/fields.ts'
import type { LockService, SequenceService } from './locks.ts'
import * as messages from './messages.ts'
import { describeExpiry, isUpsert, type StateService } from './service.ts'
import type { Entry, Write } from './interface.ts'

type Methods = Readonly<Record<string, GrpcMethod>>

export function stateMethods(state: StateService): Methods {
  // Layotto's SDK for Node sends the ETag "0" when its caller gives none.
  return { ...methodsOf(daprService, state, ''), ...methodsOf(layottoService, state, '0') }
}

function methodsOf(service: string, state: StateService, noEtag: string): Methods {
  const etagOf = ({ value }: { value: string }): string => (value === noEtag ? '' : value)
  const toWrite = (item: Decoded<typeof messages.stateItem>, hasValue: boolean): Write => ({
    key: item.key,
    value: hasValue ? item.value : undefined,
    etag: etagOf(item.etag),
    isFirstWrite: item.options.concurrency === 'FIRST_WRITE',
    metadata: item.metadata,
  })
  const saveItems = (hasValues: boolean): GrpcMethod =>
    unary(messages.itemsRequest, empty, async ({ storeName, states }) => {
      await state.save(
        storeName,
        states.map((item) => toWrite(item, hasValues)),
      )
      return {}
    })
  const methods: Methods = {
    GetState: withoutContext(
      unary(messages.keyRequest, messages.getResponse, async (request) => {
        state.checkMetadata(request.metadata)
        return toFields(await state.get(request.storeName, request.key))
      }),
    ),
    GetBulkState: unary(messages.getManyRequest, messages.getManyResponse, async (request) => {
      state.checkMetadata(request.metadata)
      const entries = await state.getMany(request.storeName, request.keys)
      return { items: request.keys.map((key, at) => ({ key, ...toFields(entries[at]) })) }
    }),
    SaveState: saveItems(true),
    DeleteBulkState: saveItems(false),
    DeleteState: unary(
      messages.deleteRequest,
      empty,
      async ({ storeName, key, etag, metadata }) => {
        await state.save(storeName, [{ key, value: undefined, etag: etagOf(etag), metadata }])
        return {}
      },
    ),
    ExecuteStateTransaction: unary(messages.transactionRequest, empty, async (request) => {
      state.checkMetadata(request.metadata)
      const writes = request.operations.map((one) => toWrite(one.request, isUpsert(one.type)))
      await state.transact(request.storeName, writes)
      return {}
    }),
  }
  return Object.fromEntries(
    Object.entries(methods).map(([name, method]) => [`${service}/${name}`, method]),
  )
}

function toFields(entry: Entry | undefined) {
  return { data: entry?.value, etag: entry?.etag, metadata: describeExpiry(entry) }
}

export function lockMethods(locks: LockService, sequences: SequenceService): Methods {
  const { lockRequest, statusResponse } = messages
  const tryLock = unary(lockRequest, messages.lockResponse, async (request, call) => {
    const wait = headerText(call.metadata, 'wait-in-seconds')
    const outcome = await locks.tryLock(request, wait === '' ? undefined : Number(wait), call)
    if (outcome.fencingToken) call.responseHeaders = { 'fencing-token': outcome.fencingToken }
    return outcome
  })
  const unlock = unary(lockRequest, statusResponse, async (request) => ({
    status: await locks.unlock(request),
  }))
  return {
    [`${daprService}/TryLockAlpha1`]: tryLock,
    [`${daprService}/UnlockAlpha1`]: unlock,
    [`${layottoService}/TryLock`]: tryLock,
    [`${layottoService}/Unlock`]: unlock,
    [`${layottoService}/LockKeepAlive`]: unary(lockRequest, statusResponse, async (request) => ({
      status: await locks.renew(request),
    })),
    [`${layottoService}/GetNextId`]: unary(
      messages.keyRequest,
      messages.nextIdResponse,
      (request) => {
        for (const name in request.metadata) locks.ignore('metadata', name)
        return sequences.next(request.storeName, request.key)
      },
    ),
  }
}
