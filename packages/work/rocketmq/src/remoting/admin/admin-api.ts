/** Lists the handlers of the requests that `mqadmin` makes. */
import { adminCodes, requestCodes } from '../protocol/codes.ts'
import type { BrokerAddresses } from '../server/broker-addresses.ts'
import type { Handler, RequestApi } from '../server/client.ts'
import type { ConsumerApi } from '../server/consumer-api.ts'
import type { ServerContext } from '../server/server-context.ts'
import { deleteGroup, updateGroup } from './group-changes.ts'
import {
  askConsumer,
  describeProgress,
  listConnections,
  listGroupsOfTopic,
} from './group-status.ts'
import { queryMessages, viewMessage } from './message-queries.ts'
import { beginReset, isStartOfReset, resetOffsets } from './offset-resets.ts'
import type { AdminContext } from './requests.ts'
import { deleteRoute, deleteTopic, handleOrderSetting, updateTopic } from './topic-changes.ts'
import { describeBroker, describeQueues, describeTopic, listTopics } from './topic-status.ts'
import { Traffic } from './traffic.ts'

type AdminHandler = (context: AdminContext, ...rest: Parameters<Handler>) => ReturnType<Handler>

const adminHandlers: Readonly<Record<number, AdminHandler>> = {
  [adminCodes.brokerStatus]: describeBroker,
  [adminCodes.listTopics]: listTopics,
  [adminCodes.topicConfig]: describeTopic,
  [adminCodes.topicStatus]: describeQueues,
  [requestCodes.createTopic]: updateTopic,
  [adminCodes.putSetting]: handleOrderSetting,
  [adminCodes.getSetting]: handleOrderSetting,
  [adminCodes.deleteSetting]: handleOrderSetting,
  [adminCodes.deleteTopic]: deleteTopic,
  [adminCodes.deleteRoute]: deleteRoute,
  [adminCodes.groupsOfTopic]: listGroupsOfTopic,
  [adminCodes.progress]: describeProgress,
  [adminCodes.connections]: listConnections,
  [adminCodes.consumerStatus]: askConsumer,
  [adminCodes.updateGroup]: updateGroup,
  [adminCodes.deleteGroup]: deleteGroup,
  [adminCodes.resetOffsets]: resetOffsets,
  [adminCodes.viewMessage]: viewMessage,
  [adminCodes.queryMessages]: queryMessages,
}

/** List it after `consumers`, whose handler of commits it wraps. */
export function createAdminApi(
  server: ServerContext,
  consumers: ConsumerApi,
  addresses: BrokerAddresses,
): RequestApi {
  const traffic = new Traffic(server.broker.store)
  const context = { ...server, groups: consumers.groups, addresses, traffic }
  const commit = consumers.handlers[requestCodes.writeOffset]
  const handlers: Record<number, Handler> = {
    [requestCodes.writeOffset]: (request, client) =>
      isStartOfReset(context, request, client)
        ? beginReset(context, request, client)
        : commit(request, client),
  }
  for (const [code, handler] of Object.entries(adminHandlers))
    handlers[Number(code)] = (request, client) => handler(context, request, client)
  return { handlers, tick: () => traffic.tick() }
}
