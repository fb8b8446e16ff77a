/** Lists the handlers of all requests except heartbeats. */
import type { RequestApi } from './client.ts'
import { filterApi } from './filter-api.ts'
import { refusal } from './refusals.ts'
import { createRouteApi } from './route-api.ts'
import { SendApi, type RetrySender } from './send-api.ts'
import type { ServerContext } from './server-context.ts'
import { TransactionApi } from './transaction-api.ts'

export function createRequestApis(context: ServerContext): RequestApi[] {
  const transactions = new TransactionApi(context)
  const sendToRetry: RetrySender = ({ topic }) => {
    throw refusal('NO_PERMISSION', `only the consumers of its group may send to "${topic}"`)
  }
  const sends = new SendApi(context, transactions, sendToRetry)
  return [createRouteApi(context), sends, transactions, filterApi]
}
