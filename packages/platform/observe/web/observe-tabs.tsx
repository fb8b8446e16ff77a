/** The tabs for the trace list, the service map and the statements. */
import { FilterLinks, linkTo, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { pageMessages } from './page-messages.ts'
import { defaultMinutes, periodFields } from './period.ts'

export function ObserveTabs(props: {
  readonly current: '/traces' | '/map' | '/statements'
  /** The period that the map and the statements keep. */
  readonly minutes?: number
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const tabs = [
    ['/traces', t('tab.traces')],
    ['/map', t('tab.map')],
    ['/statements', t('tab.statements')],
  ] as const
  return (
    <FilterLinks
      label={t('nav')}
      links={tabs.map(([page, name]) => ({
        to: linkTo(page, page === '/traces' ? {} : periodFields(props.minutes ?? defaultMinutes)),
        name,
        isCurrent: page === props.current,
      }))}
    />
  )
}
