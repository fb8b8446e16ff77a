/** Placeholders for data that is loading, missing or could not be loaded. */
import type { UseQueryResult } from '@tanstack/react-query'
import { Button } from 'antd'
import type { ComponentProps, ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import { ApiError, isForbidden } from '../live/api.ts'
import { capitalize } from '../messages/translate.ts'
import { useLive } from '../live/live.tsx'

export function PageSkeleton(): ReactNode {
  return <div className="skeleton" aria-busy="true" />
}

/** Renders `children` with the loaded value. If a refresh fails, the old value stays below a notice. */
export function Loaded<Value>(props: {
  readonly query: UseQueryResult<Value>
  readonly children: (value: Value) => ReactNode
}): ReactNode {
  const { t } = useMessages()
  const { connection } = useLive()
  const { data, error, refetch } = props.query
  if (data !== undefined) {
    const isOutdated =
      error instanceof ApiError && error.status >= 500 && connection.phase === 'live'
    return (
      <>
        {isOutdated && (
          <p className="notice" role="alert" data-unreadable>
            {t('live.outdated', { problem: t.text(error.message) })}
          </p>
        )}
        {props.children(data)}
      </>
    )
  }
  if (isForbidden(error))
    return (
      <EmptyState isUnreadable title={t('role.hidden')} hint={capitalize(t.text(error!.message))} />
    )
  // While the control plane is unreachable, `StaleNotice` already reports the outage, so the
  // query's error is not shown. After a network error, the event stream delivers the data.
  if (connection.phase === 'waiting' || error instanceof TypeError) {
    return <EmptyState isUnreadable title={t('live.unseenTitle')} hint={t('live.unseenHint')} />
  }
  if (error === null) return <PageSkeleton />
  return (
    <EmptyState isUnreadable title={t('common.loadFailed')} hint={t.text(error.message)}>
      <Button onClick={() => void refetch()}>{t('common.retry')}</Button>
    </EmptyState>
  )
}

/** Renders the loaded value like `Loaded`, but shows "Not found" for a 404 response. */
export function Found<Value>(props: ComponentProps<typeof Loaded<Value>>): ReactNode {
  const { t } = useMessages()
  const { error } = props.query
  if (!(error instanceof ApiError && error.status === 404)) return <Loaded {...props} />
  return <EmptyState isUnreadable title={t('common.gone')} hint={t.text(error.message)} />
}

export function EmptyState(props: {
  readonly title: string
  readonly hint?: string
  /** The data could not be loaded. In a card, this keeps the overview from being green. */
  readonly isUnreadable?: boolean
  readonly children?: ReactNode
}): ReactNode {
  return (
    <div className="empty" data-unreadable={props.isUnreadable || undefined}>
      <h2>{props.title}</h2>
      {props.hint === undefined ? null : <p>{props.hint}</p>}
      {props.children}
    </div>
  )
}
