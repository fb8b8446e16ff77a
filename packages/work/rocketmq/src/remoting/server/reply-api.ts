/** Passes the reply to a request message on to the producer that waits for it. It is not stored. */
import { isSetteeError } from '@settee/kit/internal'
import { clusterName, requestCodes, responseCodes, templateTopic } from '../protocol/codes.ts'
import type { Command, Frame } from '../protocol/frame.ts'
import { findRequester } from '../protocol/properties.ts'
import { decodeSend, type Send } from '../protocol/send.ts'
import type { Client, RequestApi } from './client.ts'
import { refusal } from './refusals.ts'
import type { ServerContext } from './server-context.ts'

/** Clients send replies to this topic, and access rules can name it. */
const replyTopic = `${clusterName}_REPLY_TOPIC`

/** The Go client marks a large reply as compressed, but may send its plain body. */
function decodeReply(request: Frame): Send {
  try {
    return decodeSend(request)
  } catch (error) {
    if (request.language !== 'GO' || !isSetteeError(error, 'SETTEE_MQ_BAD_BODY')) throw error
    return decodeSend({ ...request, fields: { ...request.fields, sysFlag: '0' } })
  }
}

export function createReplyApi({ clients, ctx }: ServerContext): RequestApi {
  function passOn(request: Frame, client: Client): Command {
    // As in RocketMQ, every account may reply.
    const denial = client.access.checkRules('send', replyTopic)
    if (denial !== undefined) throw denial
    const send = decodeReply(request)
    const { properties, propertyText, flag, body } = send.items[0]!
    const requester = findRequester(properties)
    if (requester === undefined || send.isBatch)
      throw refusal('MESSAGE_ILLEGAL', 'a reply must be one message with REPLY_TO_CLIENT')
    const fields = {
      producerGroup: send.producerGroup,
      topic: send.topic,
      defaultTopic: templateTopic,
      defaultTopicQueueNums: '1',
      queueId: '0',
      sysFlag: '0',
      bornTimestamp: String(send.bornAt),
      flag: String(flag),
      properties: propertyText,
      bornHost: client.address,
      storeHost: client.origin.entry,
      storeTimestamp: String(Math.floor(ctx.clock.now())),
    }
    let isSent = false
    for (const connection of clients.connectionsOf(requester)) {
      if (connection.notify({ code: requestCodes.pushReply, fields, body })) isSent = true
    }
    if (!isSent) {
      const name = JSON.stringify(requester.slice(0, 200))
      throw refusal(
        'SYSTEM_ERROR',
        `the reply is dropped, because the requester ${name} is not connected or does not read`,
      )
    }
    return { code: responseCodes.SUCCESS, fields: { msgId: '0', queueId: '0', queueOffset: '0' } }
  }
  return { handlers: { [requestCodes.reply]: passOn, [requestCodes.replyLongForm]: passOn } }
}
