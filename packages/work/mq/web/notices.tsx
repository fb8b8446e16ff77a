/** Shows the queue's incidents on the page where an operator can resolve them. */
import { IncidentNotices } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { toStoredTopic } from '../src/protocol/topic-name.ts'

/** Without a topic, shows the incidents of the whole queue. */
export function Notices(props: { readonly topic?: string; readonly group?: string }): ReactNode {
  return (
    <IncidentNotices
      fits={({ module, values: { topic, group } }) =>
        module === 'mq' &&
        topic === (props.topic && toStoredTopic(props.topic)) &&
        group === props.group
      }
    />
  )
}
