/** Service invocation in Dapr's HTTP API. */
import { headerText } from '@settee/kit/internal'
import type { ApiRequest, ApiResponse, HttpRoute } from '../api/http-route.ts'
import type { Caller } from './caller.ts'
import { withProtobufType } from './headers.ts'

export function invocationRoutes(caller: Caller): readonly HttpRoute[] {
  const handle = async (request: ApiRequest): Promise<ApiResponse> => {
    const { method, params, query, headers, body } = request
    const id = params['id'] ?? headerText(headers, 'dapr-app-id')
    const path = `/${params['*'] ?? ''}`
    const streamSignal = /text\/event-stream/i.test(headers.accept ?? '')
      ? request.signal
      : undefined
    const invocation = { method, path, query, headers, body, streamSignal }
    const response = await caller.invokeForApp(id, invocation)
    return { ...response, headers: withProtobufType(response.headers, response.typeUrl) }
  }
  const route = { methods: '*', errorCode: 'ERR_DIRECT_INVOKE', handle }
  return [
    { ...route, path: '/invoke/:id/method/*' },
    { ...route, path: '/*', isAtRoot: true, header: 'dapr-app-id' },
  ]
}
