/** Lists the handlers of all requests except heartbeats. */
import type { RequestApi } from './client.ts'
import { createRouteApi } from './route-api.ts'
import type { ServerContext } from './server-context.ts'

export function createRequestApis(context: ServerContext): RequestApi[] {
  return [createRouteApi(context)]
}
