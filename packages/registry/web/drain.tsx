/** The buttons that drain and undrain an instance, and the list of drained instances. */
import { ApplicationLink, Label, Loaded, Panel, ReasonDialog } from '@settee/console/web'
import { RecordTable, useAnswer, useMessages, useServerNow, type Column } from '@settee/console/web'
import { useState, type ReactNode } from 'react'
import type { Drain } from '../src/api.ts'
import { registry } from './api.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

interface InstanceProps {
  readonly application: string
  readonly address: string
}

export function DrainButton(props: InstanceProps & { readonly isDrained: boolean }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, address, isDrained } = props
  const [force, setForce] = useState(false)
  const method = isDrained ? 'undrain' : 'drain'
  return (
    <ReasonDialog
      // A dialog must not change its action when another operator drains the instance.
      key={method}
      api={registry}
      method={method}
      request={{ application, address, ...(!isDrained && { force }) }}
      action={t(method)}
      title={t(`${method}Title`, { application, address })}
      onOpen={() => setForce(false)}
    >
      <p>{t(`${method}Hint`)}</p>
      {isDrained ? null : <LastProviderWarning {...props} force={force} onForce={setForce} />}
    </ReasonDialog>
  )
}

/** The control plane refuses the drain unless the operator has ticked the box. */
function LastProviderWarning(
  props: InstanceProps & { readonly force: boolean; readonly onForce: (force: boolean) => void },
): ReactNode {
  const { t } = useMessages(pageMessages)
  const { data } = useAnswer(registry, 'applications', { application: props.application })
  const provider = data
    ?.find(({ application }) => application === props.application)
    ?.providers.find(({ address }) => address === props.address)
  const services = provider?.lastProviderOf ?? []
  if (services.length === 0) return null
  return (
    <div className="toned-notice stacked" data-tone="bad" role="alert">
      <p>{t('lastProvider', { services: services.join(', '), count: services.length })}</p>
      <label style={{ display: 'flex' }}>
        <input type="checkbox" checked={props.force} onChange={() => props.onForce(!props.force)} />
        {t('drainAnyway')}
      </label>
    </div>
  )
}

/** Renders nothing while no instance is drained. */
export function DrainedInstances(): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const query = useAnswer(registry, 'drains')
  if (query.error === null && !query.data?.length) return null
  const columns: readonly Column<Drain>[] = [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: ({ address, isRegistered }) => (
        <>
          <code>{address}</code> {isRegistered || <Label tone="calm">{t('drainedAbsent')}</Label>}
        </>
      ),
    },
    {
      key: 'application',
      title: t('common.application'),
      render: ({ application }) => <ApplicationLink application={application} />,
    },
    {
      key: 'by',
      title: t('drainedBy'),
      render: (one) => `${one.by}, ${format.time(one.since, now)}`,
    },
    {
      key: 'action',
      title: t('action'),
      place: 'wide',
      render: ({ application, address }) => (
        <DrainButton application={application} address={address} isDrained />
      ),
    },
  ]
  return (
    <Panel title={t('drainedInstances')}>
      <Loaded query={query}>
        {(drains) => (
          <RecordTable
            label={t('drainedInstances')}
            columns={columns}
            rows={drains}
            rowKey={({ application, address }) => JSON.stringify([application, address])}
          />
        )}
      </Loaded>
    </Panel>
  )
}
