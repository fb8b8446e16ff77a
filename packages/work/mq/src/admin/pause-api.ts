/** The methods of the admin API that end what an operator has stopped with `mqadmin`. */
import { requestFields } from '@settee/boot/internal/api'
import { method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { toStoredTopic } from '../protocol/topic-name.ts'

const { text } = requestFields
const response = v.object({ isChanged: v.boolean() })

export const pauseMethods = {
  resume: method({
    http: 'POST /groups/:group/resume',
    summary: 'Resume a paused group in all its topics.',
    request: v.object({ group: text('Name of the consumer group.') }),
    response,
  }),
  open: method({
    http: 'POST /topics/:topic/open',
    summary: 'Open a closed topic to producers and consumers.',
    request: v.object({ topic: v.pipe(text('Name of the topic.'), v.transform(toStoredTopic)) }),
    response,
  }),
}
