/** The request with which a consumer has its SQL filter checked before it starts. */
import { parseFilter } from '@settee/mq/internal/broker'
import { badOption } from '@settee/mq/internal/protocol'
import * as v from 'valibot'
import { requestCodes, responseCodes } from '../protocol/codes.ts'
import { decodeJsonBody } from '../protocol/frame.ts'
import { subscriptionSchema } from '../protocol/heartbeat.ts'
import type { RequestApi } from './client.ts'
import { refusal } from './refusals.ts'

export const filterApi: RequestApi = {
  handlers: {
    [requestCodes.checkFilter](request) {
      const result = v.safeParse(subscriptionSchema, decodeJsonBody(request).subscriptionData)
      if (!result.success) throw badOption('the request has no valid subscriptionData')
      const { expressionType, subString } = result.output
      if (expressionType === 'SQL92') parseFilter(subString)
      else if (expressionType !== 'TAG')
        throw refusal('SUBSCRIPTION_PARSE_FAILED', 'the type of a filter must be TAG or SQL92')
      return { code: responseCodes.SUCCESS }
    },
  },
}
