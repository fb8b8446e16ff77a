/** Configuration in Dapr's HTTP API. */
import { messageOf } from '@settee/kit/internal'
import { jsonHeaders, jsonResponse, noContent, readMetadata } from '../api/http-route.ts'
import type { ApiRequest, HttpRoute } from '../api/http-route.ts'
import { badRequest } from '../errors.ts'
import type { BlockHost } from '../block-host.ts'
import type { Query } from './source.ts'
import type { ConfigurationStore, SendUpdate } from './store.ts'

export function configurationRoutes(
  runtime: BlockHost,
  store: ConfigurationStore,
): readonly HttpRoute[] {
  return [
    {
      methods: 'GET',
      path: '/configuration/:store',
      errorCode: 'ERR_CONFIGURATION_GET',
      async handle(request) {
        const items = await store.get(readQuery(request))
        return Object.keys(items).length === 0 ? noContent : jsonResponse(items)
      },
    },
    {
      methods: 'GET',
      path: '/configuration/:store/subscribe',
      errorCode: 'ERR_CONFIGURATION_SUBSCRIBE',
      async handle(request) {
        const query = readQuery(request)
        const { id } = await store.subscribe(query, postUpdates(runtime, query.storeName))
        return jsonResponse({ id })
      },
    },
    {
      methods: 'GET',
      path: '/configuration/:store/:id/unsubscribe',
      errorCode: 'ERR_CONFIGURATION_UNSUBSCRIBE',
      handle: ({ params }) =>
        store.unsubscribe(params['id']!)
          ? jsonResponse({ ok: true })
          : jsonResponse({ ok: false, message: 'the subscription does not exist' }, 500),
    },
  ]
}

function readQuery(request: ApiRequest): Query {
  const keys = new URLSearchParams(request.query).getAll('key')
  return { storeName: request.params['store']!, keys, metadata: readMetadata(request) }
}

/** As in Dapr, the route of each changed key gets the whole update. */
function postUpdates(runtime: BlockHost, storeName: string): SendUpdate {
  const { app, ctx } = runtime
  if (app?.address.protocol !== 'http') {
    const advice = 'give the runtime an --app-port that speaks HTTP, or subscribe over gRPC'
    throw badRequest(
      `updates cannot be posted to the application; ${advice}`,
      'ERR_APP_CHANNEL_NIL',
    )
  }
  return async (items, id) => {
    const request = { method: 'POST', headers: jsonHeaders, body: JSON.stringify({ id, items }) }
    const failedKeys: string[] = []
    for (const key of Object.keys(items)) {
      const path = `/configuration/${storeName}/${encodeURIComponent(key.toWellFormed())}`
      const outcome = await app
        .request({ ...request, path })
        .then(({ status }) => status, messageOf)
      if (runtime.phase === 'stopping') break
      if (typeof outcome === 'number' && outcome < 300) continue
      // An application that subscribes to all keys may have routes for only some.
      if (outcome !== 404) failedKeys.push(key)
      const reason = typeof outcome === 'number' ? `status ${outcome}` : outcome
      const result = outcome === 404 ? 'is dropped' : 'will be sent again'
      ctx.log.warn(`the update POST ${path} has failed, and ${result}: ${reason}`)
    }
    return failedKeys
  }
}
