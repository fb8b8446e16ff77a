/** Says which partitions a response of the job API lacks. */
import { defineMessages } from '@settee/console/internal/messages'
import { useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'

const messages = defineMessages(
  {
    missing:
      'No answer from partition {partitions}. Its firings are missing here, and it gets changes of jobs only when it is back.',
  },
  {
    missing:
      '分区 {partitions} 没有应答。此处缺少其中的触发，任务的变更要等它恢复后才会在那里生效。',
  },
)

export function MissingPartitions(props: {
  readonly of: { readonly missingPartitions?: readonly number[] | undefined } | undefined
}): ReactNode {
  const { t } = useMessages(messages)
  const partitions = props.of?.missingPartitions?.join(', ')
  if (partitions === undefined) return null
  return (
    <p className="toned-notice" data-tone="bad">
      {t('missing', { partitions })}
    </p>
  )
}
