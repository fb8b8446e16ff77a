/** One table each for methods, lock waits and statements. Each row links to an example trace. */
import {
  linkTo,
  Panel,
  RecordTable,
  shortText,
  useAnswer,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Operation } from '../src/api.ts'
import { observe } from './api.ts'
import { useCallStatsColumns, useCallStatsFormatter } from './call-stats.tsx'
import { pageMessages } from './page-messages.ts'

const kinds = ['call', 'lockWait', 'statement'] as const

export function Operations(props: {
  readonly operations: readonly Operation[]
  readonly minutes: number
  readonly showsServices?: boolean
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const columns = useOperationColumns(props.minutes, props.showsServices)
  return kinds.map((kind) => {
    const rows = props.operations.filter((one) => one.kind === kind)
    if (rows.length === 0) return null
    return (
      <Panel key={kind} title={t(`operations.${kind}`)} className="flows">
        <RecordTable
          label={t(`operations.${kind}`)}
          columns={columns}
          rows={rows}
          rowKey={({ service, name }) => JSON.stringify([service, name])}
        />
      </Panel>
    )
  })
}

function useOperationColumns(minutes: number, showsServices = false): readonly Column<Operation>[] {
  const { t } = useMessages(pageMessages)
  // The map tells for how much of the period the control plane has counted calls.
  const windowMs = useAnswer(observe, 'map', { minutes }).data?.windowMs ?? minutes * 60_000
  const formatter = useCallStatsFormatter(windowMs)
  const serviceColumn: Column<Operation> = {
    key: 'service',
    title: t('list.service'),
    render: ({ service }) => shortText(service),
  }
  return [
    {
      key: 'name',
      title: t('operations.name'),
      place: 'lead',
      render: ({ service, name }) => (
        <a className="breakable" href={linkTo('/map/:service', { service, name, minutes })}>
          {shortText(name, 300) || t('trace.unnamed')}
        </a>
      ),
    },
    ...(showsServices ? [serviceColumn] : []),
    ...useCallStatsColumns<Operation>(windowMs),
    {
      key: 'max',
      title: t('details.slowest'),
      align: 'end',
      render: ({ maxMs, exampleTraceId: traceId }) =>
        traceId === '' ? (
          formatter.elapsed(maxMs)
        ) : (
          <a href={linkTo('/traces/:traceId', { traceId })} title={t('operations.example')}>
            {formatter.elapsed(maxMs)}
          </a>
        ),
    },
  ]
}
