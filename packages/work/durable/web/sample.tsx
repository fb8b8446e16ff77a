/** Some of the ids to which a bulk action applies. */
import { useMessages, UserText } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { durablePageMessages } from './page-messages.ts'

const sampleSize = 10

/** @param props.count the number of all, of which `ids` may be the first. */
export function Sample(props: {
  readonly ids: readonly string[]
  readonly count: number
}): ReactNode {
  const { t } = useMessages(durablePageMessages)
  const ids = props.ids.slice(0, sampleSize)
  const count = props.count - ids.length
  return (
    <ul className="durable-sample" aria-label={t('sample')}>
      {ids.map((id, index) => (
        <li key={index}>
          <UserText text={id} />
        </li>
      ))}
      {count > 0 ? <li className="quiet">{t('sample.more', { count })}</li> : null}
    </ul>
  )
}
