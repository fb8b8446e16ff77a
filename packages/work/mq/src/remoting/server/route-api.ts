/** The requests for routes and topics. */
import { isValid } from '../../protocol/message.ts'
import { setQueueCount } from '../../server/topic-queues.ts'
import {
  brokerName,
  clusterName,
  requestCodes,
  responseCodes,
  templateTopic,
} from '../protocol/codes.ts'
import { encodeJsonBody, readInteger, readText } from '../protocol/frame.ts'
import { groupOfRetryTopic, queueCountOf } from '../queues.ts'
import type { Client, RequestApi } from './client.ts'
import type { ServerContext } from './server-context.ts'

const readAndWrite = 6

/**
 * Every valid name has a route, and asking for one creates nothing. The broker is the address that
 * the client has reached, because every node of a cluster forwards this port to the leader.
 */
export function createRouteApi({ broker, ctx, config }: ServerContext): RequestApi {
  const brokerOf = ({ origin }: Client) => {
    const address = config.advertise || origin.entry.replace(/^\[::ffff:([\d.]+)\]/, '$1')
    return { cluster: clusterName, brokerName, brokerAddrs: { 0: address } }
  }
  return {
    handlers: {
      [requestCodes.route]({ fields }, client) {
        const topic = readText(fields, 'topic')
        // The producer then uses the route of TBW102, and its send is refused with the reason.
        if (!isValid('topic', topic))
          return { code: responseCodes.TOPIC_NOT_EXIST, remark: 'the name of the topic is invalid' }
        const count = queueCountOf(broker.state, topic)
        const queues = { readQueueNums: count, writeQueueNums: count, perm: readAndWrite }
        const body = encodeJsonBody({
          brokerDatas: [brokerOf(client)],
          queueDatas: [{ brokerName, ...queues, topicSysFlag: 0 }],
          filterServerTable: {},
        })
        return { code: responseCodes.SUCCESS, body }
      },
      async [requestCodes.createTopic]({ fields }, client) {
        const topic = readText(fields, 'topic')
        client.access.require('send', topic)
        if (topic !== templateTopic && groupOfRetryTopic(topic) === undefined)
          await setQueueCount(
            broker,
            ctx.cluster?.peers,
            topic,
            readInteger(fields, 'writeQueueNums', queueCountOf(broker.state, topic)),
          )
        return { code: responseCodes.SUCCESS }
      },
      [requestCodes.clusterInfo]: (_request, client) => ({
        code: responseCodes.SUCCESS,
        body: encodeJsonBody({
          brokerAddrTable: { [brokerName]: brokerOf(client) },
          clusterAddrTable: { [clusterName]: [brokerName] },
        }),
      }),
    },
  }
}
