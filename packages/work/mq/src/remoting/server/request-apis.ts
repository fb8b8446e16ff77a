/** Lists the handlers of all requests except heartbeats. */
import type { RequestApi } from './client.ts'
import type { ServerContext } from './server-context.ts'

export function createRequestApis(_context: ServerContext): RequestApi[] {
  return []
}
