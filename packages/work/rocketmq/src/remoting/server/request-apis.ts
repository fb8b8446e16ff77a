/** Lists the handlers of all requests except heartbeats. */
import { createAdminApi } from '../admin/admin-api.ts'
import { BrokerAddresses } from './broker-addresses.ts'
import type { RequestApi } from './client.ts'
import { ConsumerApi } from './consumer-api.ts'
import { filterApi } from './filter-api.ts'
import { createReplyApi } from './reply-api.ts'
import { createRouteApi } from './route-api.ts'
import { SendApi } from './send-api.ts'
import type { ServerContext } from './server-context.ts'
import { TransactionApi } from './transaction-api.ts'

export function createRequestApis(context: ServerContext): RequestApi[] {
  const transactions = new TransactionApi(context)
  const consumers = new ConsumerApi(context)
  const sends = new SendApi(context, transactions, consumers.sendToRetry)
  const addresses = new BrokerAddresses(context)
  return [
    createRouteApi(context, addresses),
    createReplyApi(context),
    sends,
    transactions,
    filterApi,
    consumers,
    createAdminApi(context, consumers, addresses),
  ]
}
