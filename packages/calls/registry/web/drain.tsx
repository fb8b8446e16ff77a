/** The buttons that drain and undrain an instance, and the list of drained instances. */
import { ApplicationLink, Label, ReasonDialog } from '@settee/console/internal/web'
import { useAnswer, useMessages, useServerNow, type Column } from '@settee/console/internal/web'
import { useEffect, useState, type ReactNode } from 'react'
import type { Drain } from '../src/api.ts'
import { instanceAddressOf, providerKeyOf, type ProviderName } from '../src/core/drains.ts'
import { registry } from './api.ts'
import { ListPanel } from './list-panel.tsx'
import { pageMessages } from './page-messages.ts'
import './section.css'

/** Returns the name of an instance for the title of a dialog. */
export function useInstanceName({ application, address }: ProviderName): string {
  const { t } = useMessages(pageMessages)
  const values = { application, address: instanceAddressOf(address) }
  return application === '' ? values.address : t('instanceOf', values)
}

export function DrainButton(props: ProviderName & { readonly isDrained: boolean }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, address, isDrained } = props
  const [force, setForce] = useState(false)
  const [isLast, setIsLast] = useState(false)
  const method = isDrained ? 'undrain' : 'drain'
  return (
    <ReasonDialog
      // A dialog must not change its action when another operator drains the instance.
      key={method}
      api={registry}
      method={method}
      request={{ application, address: instanceAddressOf(address), ...(!isDrained && { force }) }}
      action={t(method)}
      title={t(`${method}Title`, { instance: useInstanceName(props) })}
      isReady={force || !isLast}
      onOpen={() => setForce(false)}
    >
      <p>{t(`${method}Hint`)}</p>
      {isDrained ? null : (
        <LastProviderWarning
          {...props}
          label={t('drainAnyway')}
          force={force}
          onForce={setForce}
          onLast={setIsLast}
        />
      )}
    </ReasonDialog>
  )
}

interface ForceProps {
  readonly label: string
  readonly force: boolean
  readonly onForce: (force: boolean) => void
}

/** The control plane refuses the change unless the operator has ticked the box. */
export function LastProviderWarning(
  props: ProviderName & ForceProps & { readonly onLast: (isLast: boolean) => void },
): ReactNode {
  const { t } = useMessages(pageMessages)
  // A query cannot have an empty field.
  const { data } = useAnswer(registry, 'applications', { application: props.application || '-' })
  const provider = data
    ?.find(({ application }) => application === props.application)
    ?.providers.find(({ address }) => address === instanceAddressOf(props.address))
  const services = provider?.lastProviderOf ?? []
  const [isLast, { onLast }] = [services.length > 0, props]
  useEffect(() => {
    onLast(isLast)
    return () => onLast(false)
  }, [isLast, onLast])
  if (!isLast) return null
  return (
    <div className="toned-notice stacked" data-tone="bad" role="alert">
      <p>{t('lastProvider', { services: services.join(', '), count: services.length })}</p>
      <ForceBox {...props} />
    </div>
  )
}

export function ForceBox({ label, force, onForce }: ForceProps): ReactNode {
  return (
    <label style={{ display: 'flex', alignItems: 'baseline' }}>
      <input type="checkbox" checked={force} onChange={() => onForce(!force)} />
      {label}
    </label>
  )
}

/** The columns that the lists of drains and of weights share. */
export function useInstanceColumns(absent: string): readonly Column<Drain>[] {
  const { t } = useMessages(pageMessages)
  return [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: ({ address, isRegistered }) => (
        <>
          <code>{address}</code> {isRegistered || <Label tone="calm">{absent}</Label>}
        </>
      ),
    },
    {
      key: 'application',
      title: t('common.application'),
      render: ({ application }) =>
        application === '' ? null : <ApplicationLink application={application} />,
    },
    useAuthorColumn(),
  ]
}

export function useAuthorColumn(): Column<Pick<Drain, 'by' | 'since'>> {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return {
    key: 'by',
    title: t('author'),
    render: (one) => `${one.by}, ${format.time(one.since, now)}`,
  }
}

export function useActionColumn<Row>(render: (row: Row) => ReactNode): Column<Row> {
  const { t } = useMessages(pageMessages)
  return {
    key: 'action',
    title: t('action'),
    place: 'wide',
    align: 'end',
    render: (row) => <div className="registry-actions">{render(row)}</div>,
  }
}

export function DrainedInstances(): ReactNode {
  const { t } = useMessages(pageMessages)
  const action = useActionColumn<Drain>((one) => <DrainButton {...one} isDrained />)
  return (
    <ListPanel
      title={t('drainedInstances')}
      query={useAnswer(registry, 'drains')}
      rowsOf={(drains) => drains}
      columns={[...useInstanceColumns(t('drainedAbsent')), action]}
      rowKey={providerKeyOf}
    />
  )
}
