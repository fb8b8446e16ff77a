/** The requests for routes. */
import { topicOptionsOf } from '@settee/mq/internal/broker'
import { isValid } from '@settee/mq/internal/protocol'
import { brokerName, clusterName, requestCodes, responseCodes } from '../protocol/codes.ts'
import { encodeJsonBody, readText } from '../protocol/frame.ts'
import { queueCountOf } from '../queues.ts'
import type { BrokerAddresses } from './broker-addresses.ts'
import type { RequestApi } from './client.ts'
import type { ServerContext } from './server-context.ts'

/** Every valid name has a route, and asking for one creates nothing. */
export function createRouteApi({ broker }: ServerContext, addresses: BrokerAddresses): RequestApi {
  return {
    handlers: {
      [requestCodes.route]({ fields }, client) {
        const topic = readText(fields, 'topic')
        // The producer then uses the route of TBW102, and its send is refused with the reason.
        if (!isValid('topic', topic))
          return { code: responseCodes.TOPIC_NOT_EXIST, remark: 'the name of the topic is invalid' }
        const count = queueCountOf(broker.state, topic)
        const { perm } = topicOptionsOf(broker.state, topic)
        const queues = { readQueueNums: count, writeQueueNums: count, perm }
        const body = encodeJsonBody({
          brokerDatas: [brokerAt(addresses.forRoute(client))],
          queueDatas: [{ brokerName, ...queues, topicSysFlag: 0 }],
          filterServerTable: {},
        })
        return { code: responseCodes.SUCCESS, body }
      },
      [requestCodes.clusterInfo]: (_request, client) => ({
        code: responseCodes.SUCCESS,
        body: encodeJsonBody({
          brokerAddrTable: { [brokerName]: brokerAt(addresses.forCluster(client)) },
          clusterAddrTable: { [clusterName]: [brokerName] },
        }),
      }),
    },
  }
}

function brokerAt(address: string): object {
  return { cluster: clusterName, brokerName, brokerAddrs: { 0: address } }
}
