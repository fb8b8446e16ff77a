/** Configuration in the gRPC APIs of Dapr and Layotto. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { flag, message, repeated, text } from '@settee/protobuf/internal/schema'
import { unary } from '../api/grpc-method.ts'
import { badRequest, runtimeError } from '../errors.ts'
import { apiMessage, daprService, layottoService, mapOf, stringMap } from '../protocol/fields.ts'
import type { Items, Query } from './source.ts'
import type { ConfigurationStore } from './store.ts'

type GrpcMethods = Readonly<Record<string, GrpcMethod>>

const items = mapOf(message({ value: [1, text], version: [2, text], metadata: [3, stringMap] }))
const query = apiMessage({
  storeName: [1, text],
  keys: [2, repeated(text)],
  metadata: [3, stringMap],
})
const update = apiMessage({ id: [1, text], items: [2, items] })

export function daprMethods(store: ConfigurationStore): GrpcMethods {
  const methods: GrpcMethods = {
    GetConfiguration: unary(query, apiMessage({ items: [1, items] }), async (request) => ({
      items: await store.get(request),
    })),
    SubscribeConfiguration: {
      async serverStream(bytes, stream, call) {
        const { id, ended } = await store.subscribe(
          query.decode(bytes),
          (changed, own) => stream.send(update.encode({ id: own, items: changed })).then(() => []),
          (own) => void stream.send(update.encode({ id: own })),
        )
        await Promise.race([ended, call.ended])
        store.unsubscribe(id)
      },
    },
    UnsubscribeConfiguration: unary(
      apiMessage({ id: [2, text] }),
      apiMessage({ ok: [1, flag], message: [2, text] }),
      ({ id }) =>
        store.unsubscribe(id) ? { ok: true } : { message: 'the subscription does not exist' },
    ),
  }
  return Object.fromEntries(
    Object.entries(methods).flatMap(([name, method]) =>
      [name, `${name}Alpha1`].map((one) => [`${daprService}/${one}`, method]),
    ),
  )
}

const layottoItems = repeated(
  message({ key: [1, text], content: [2, text], metadata: [6, stringMap] }),
)
const layottoUpdate = apiMessage({
  storeName: [1, text],
  appId: [2, text],
  items: [3, layottoItems],
})
const layottoResponse = apiMessage({ items: [1, layottoItems] })
const layottoQuery = apiMessage({
  storeName: [1, text],
  appId: [2, text],
  group: [3, text],
  label: [4, text],
  keys: [5, repeated(text)],
  metadata: [6, stringMap],
  subscribeUpdate: [7, flag],
})

export function layottoMethods(store: ConfigurationStore, appId: string): GrpcMethods {
  const refuseChange: GrpcMethod = {
    unary() {
      const advice = `an operator changes it with "settee config set ${appId}" or in the console`
      throw runtimeError(
        'SETTEE_RUNTIME_FORBIDDEN',
        `an application cannot change its configuration; ${advice}`,
      )
    },
  }
  return {
    [`${layottoService}/GetConfiguration`]: {
      unary: async (bytes) =>
        layottoResponse.encode({ items: toList(await store.get(readQuery(bytes, appId))) }),
    },
    [`${layottoService}/SubscribeConfiguration`]: {
      async stream(stream) {
        const ids: string[] = []
        try {
          for await (const bytes of stream) {
            const request = readQuery(bytes, appId)
            const { storeName } = request
            const send = (changed: Items) =>
              stream.send(layottoUpdate.encode({ storeName, appId, items: toList(changed) }))
            const { id } = await store.subscribe(request, (changed) => send(changed).then(() => []))
            ids.push(id)
          }
        } finally {
          for (const id of ids) store.unsubscribe(id)
        }
      },
    },
    [`${layottoService}/SaveConfiguration`]: refuseChange,
    [`${layottoService}/DeleteConfiguration`]: refuseChange,
  }
}

function readQuery(bytes: Buffer, ownAppId: string): Query {
  const { appId, group, label, subscribeUpdate, ...request } = layottoQuery.decode(bytes)
  if (appId !== '' && appId !== ownAppId)
    throw runtimeError(
      'SETTEE_RUNTIME_FORBIDDEN',
      `"${ownAppId}" can read only its own configuration`,
    )
  if ([group, label].some((one) => one !== '' && one !== 'default'))
    throw badRequest('the configuration has no groups or labels; leave group and label empty')
  if (subscribeUpdate)
    throw badRequest('subscribe_update is not supported; call SubscribeConfiguration')
  return request
}

function toList(all: Items) {
  return Object.entries(all).map(([key, { value = '', metadata = {} }]) => ({
    key,
    content: value,
    metadata,
  }))
}
