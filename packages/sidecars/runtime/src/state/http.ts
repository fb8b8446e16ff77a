/** Dapr's routes for state and locks, and Settee's routes for renewals and sequences. */
import {
  jsonHeaders,
  jsonResponse,
  noContent,
  readMetadata,
  type ApiRequest,
  type ApiResponse,
  type HttpRoute,
} from '../api/http-route.ts'
import { badRequest } from '../errors.ts'
import { asJsonText, checkJson } from '../protocol/json.ts'
import { Fields, readList, toText } from './fields.ts'
import type { LockRequest, LockService, SequenceService } from './locks.ts'
import { describeExpiry, isUpsert, type StateService } from './service.ts'
import type { Entry, Write } from './interface.ts'

export function stateRoutes(state: StateService): readonly HttpRoute[] {
  const route = (
    path: string,
    errorCode: string,
    handle: (state: StateService, store: string, request: ApiRequest) => Promise<ApiResponse>,
    methods = 'POST PUT',
  ): HttpRoute => ({
    methods,
    path: `/state/:store${path}`,
    errorCode,
    handle: (request) => handle(state, request.params['store']!, request),
  })
  return [
    route('/:key*', 'ERR_STATE_GET', get, 'GET'),
    route('/:key*', 'ERR_STATE_DELETE', remove, 'DELETE'),
    route('', 'ERR_STATE_SAVE', save),
    route('/bulk', 'ERR_STATE_BULK_GET', getMany),
    route('/transaction', 'ERR_STATE_TRANSACTION', transact),
  ]
}

async function get(state: StateService, store: string, request: ApiRequest): Promise<ApiResponse> {
  state.checkMetadata(readMetadata(request))
  const entry = await state.get(store, request.params['key']!)
  if (entry === undefined) return noContent
  const expiry = { 'metadata.ttlExpireTime': describeExpiry(entry)?.ttlExpireTime }
  return {
    status: 200,
    headers: { ...jsonHeaders, etag: entry.etag, ...expiry },
    body: entry.value,
  }
}

async function getMany(
  state: StateService,
  store: string,
  request: ApiRequest,
): Promise<ApiResponse> {
  const body = new Fields(
    checkJson(request.body),
    ['keys', 'parallelism', 'metadata'],
    state.ignore,
  )
  state.checkMetadata({ ...body.metadata(), ...readMetadata(request) })
  const keys = readList('keys', body.json('keys')).map((json) => toText('keys', json))
  const entries = await state.getMany(store, keys)
  const items = keys.map((key, at) => writeItem(key, entries[at]))
  return { status: 200, headers: jsonHeaders, body: `[${items.join(',')}]` }
}

function writeItem(key: string, entry: Entry | undefined): string {
  const item = { key, etag: entry?.etag, metadata: describeExpiry(entry) }
  if (entry === undefined || entry.value.length === 0) return JSON.stringify(item)
  const data = asJsonText(entry.value)
  if (data !== undefined) return `${JSON.stringify(item).slice(0, -1)},"data":${data}}`
  return JSON.stringify({ key, error: 'the value is not JSON; read this key alone, or use gRPC' })
}

async function save(state: StateService, store: string, request: ApiRequest): Promise<ApiResponse> {
  const metadata = readMetadata(request)
  const items = readList('the body', checkJson(request.body))
  await state.save(
    store,
    items.map((json) => readWrite(state, json, true, metadata)),
  )
  return noContent
}

async function remove(
  state: StateService,
  store: string,
  request: ApiRequest,
): Promise<ApiResponse> {
  const { params, headers } = request
  const write = { key: params['key']!, value: undefined, etag: headers['if-match'] }
  await state.save(store, [{ ...write, metadata: readMetadata(request) }])
  return noContent
}

async function transact(
  state: StateService,
  store: string,
  request: ApiRequest,
): Promise<ApiResponse> {
  const body = new Fields(checkJson(request.body), ['operations', 'metadata'], state.ignore)
  state.checkMetadata(body.metadata())
  const metadata = readMetadata(request)
  const writes = readList('operations', body.json('operations')).map((json) => {
    const fields = new Fields(json, ['operation', 'request'], state.ignore)
    return readWrite(state, fields.json('request'), isUpsert(fields.text('operation')), metadata)
  })
  await state.transact(store, writes, 'json')
  return noContent
}

function readWrite(
  state: StateService,
  json: string | undefined,
  hasValue: boolean,
  queryMetadata: object,
): Write {
  const item = new Fields(
    json,
    ['key', 'value', 'etag', 'metadata', 'options', 'contentType'],
    state.ignore,
  )
  const options = new Fields(item.json('options'), ['concurrency', 'consistency'], state.ignore)
  const concurrency = options.text('concurrency')
  if (!/^(first-write|last-write|)$/.test(concurrency))
    throw badRequest('concurrency must be first-write or last-write')
  if (!/^(strong|eventual|)$/.test(options.text('consistency')))
    throw badRequest('consistency must be strong or eventual')
  const contentType = item.text('contentType')
  if (item.text('key') === '') throw badRequest('"key" is a required field')
  return {
    key: item.text('key'),
    value: hasValue ? Buffer.from(item.json('value') ?? 'null') : undefined,
    etag: item.text('etag'),
    isFirstWrite: concurrency === 'first-write',
    metadata: { ...(contentType && { contentType }), ...item.metadata(), ...queryMetadata },
  }
}

export function lockRoutes(locks: LockService, sequences: SequenceService): readonly HttpRoute[] {
  const names = ['storeName', 'resourceId', 'lockOwner', 'expiryInSeconds', 'waitInSeconds']
  const route = (
    path: string,
    errorCode: string,
    handle: (lock: LockRequest, body: Fields, request: ApiRequest) => Promise<object>,
  ): HttpRoute => ({
    methods: 'POST',
    path,
    errorCode,
    async handle(request) {
      const body = new Fields(checkJson(request.body), names, locks.ignore)
      const lock = {
        storeName: request.params['store']!,
        resourceId: body.text('resourceId'),
        lockOwner: body.text('lockOwner'),
        expiryInSeconds: body.number('expiryInSeconds') ?? 0,
      }
      return jsonResponse(await handle(lock, body, request))
    },
  })
  return [
    route('/lock/:store', 'ERR_TRY_LOCK', (lock, body, request) =>
      locks.tryLock(lock, body.number('waitInSeconds'), request),
    ),
    route('/lock/:store/renew', 'ERR_RENEW_LOCK', async (lock) => ({
      status: await locks.renew(lock),
    })),
    route('/unlock/:store', 'ERR_UNLOCK', async (lock) => ({ status: await locks.unlock(lock) })),
    {
      methods: 'POST',
      path: '/sequences/:store/:key*',
      errorCode: 'ERR_SEQUENCE_NEXT',
      handle: async ({ params }) =>
        jsonResponse({ nextId: String(await sequences.next(params['store']!, params['key']!)) }),
    },
  ]
}
