/**
 * The service map page: a live diagram of calls, errors and latencies, and the same data as tables.
 */
import {
  EmptyState,
  linkTo,
  Loaded,
  PageHead,
  Panel,
  RecordTable,
  shortText,
  TimeRangePicker,
  useAnswer,
  useMessages,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { ServiceMap } from '../src/api.ts'
import { observe } from './api.ts'
import { useCallStatsColumns } from './call-stats.tsx'
import { MapPicture } from './map-picture.tsx'
import { NoTraces } from './no-traces.tsx'
import { ObserveTabs } from './observe-tabs.tsx'
import { defaultMinutes, minutesOf, periodFields } from './period.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

export function MapPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const minutes = minutesOf(fields)
  const query = useAnswer(observe, 'map', { minutes }, true)
  const store = useAnswer(observe, 'store')
  return (
    <>
      <PageHead title={t('tab.map')} />
      <div className="toolbar">
        <ObserveTabs current="/map" minutes={minutes} />
        <TimeRangePicker
          page="/map"
          fields={{}}
          range={{ minutes }}
          defaultMinutes={defaultMinutes}
        />
      </div>
      <Loaded query={query}>
        {(map) => {
          if (map.services.length + map.calls.length > 0)
            return <MapView map={map} minutes={minutes} />
          if (store.data?.spanCount === 0) return <NoTraces />
          return <EmptyState title={t('map.quiet')} hint={t('map.quietHint')} />
        }}
      </Loaded>
    </>
  )
}

function MapView({
  map,
  minutes,
}: {
  readonly map: ServiceMap
  readonly minutes: number
}): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <MapPicture map={map} minutes={minutes} />
      <Panel title={t('map.services')} className="flows">
        <RecordTable
          label={t('map.services')}
          columns={useServiceColumns(map.windowMs, minutes)}
          rows={map.services}
          rowKey={({ name }) => name}
        />
      </Panel>
      {map.calls.length === 0 ? null : (
        <Panel title={t('map.calls')} className="flows">
          <RecordTable
            label={t('map.calls')}
            columns={useCallColumns(map.windowMs)}
            rows={map.calls}
            rowKey={({ from, to }) => JSON.stringify([from, to])}
          />
        </Panel>
      )}
    </>
  )
}

type Service = ServiceMap['services'][number]
type Call = ServiceMap['calls'][number]

function useServiceColumns(windowMs: number, minutes: number): readonly Column<Service>[] {
  const { t } = useMessages(pageMessages)
  return [
    {
      key: 'service',
      title: t('list.service'),
      place: 'lead',
      render: ({ name }) => (
        <a
          className="row-link"
          href={linkTo('/map/:service', { service: name, ...periodFields(minutes) })}
        >
          {shortText(name)}
        </a>
      ),
    },
    ...useCallStatsColumns<Service>(windowMs),
  ]
}

function useCallColumns(windowMs: number): readonly Column<Call>[] {
  const { t } = useMessages(pageMessages)
  return [
    {
      key: 'call',
      title: t('map.call'),
      place: 'lead',
      render: ({ from, to }) => `${shortText(from)} → ${shortText(to)}`,
    },
    ...useCallStatsColumns<Call>(windowMs),
  ]
}
