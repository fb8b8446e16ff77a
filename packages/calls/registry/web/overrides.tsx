/** The buttons that set weights, block IP addresses and pause pushes, and the lists of their effects. */
import { ReasonDialog, useAnswer, useMessages } from '@settee/console/internal/web'
import { Input } from 'antd'
import { useState, type ReactNode } from 'react'
import type { Overrides } from '../src/api.ts'
import { instanceAddressOf, providerKeyOf, type ProviderName } from '../src/core/drains.ts'
import { registry } from './api.ts'
import { ForceBox, LastProviderWarning, useActionColumn, useAuthorColumn } from './drain.tsx'
import { useInstanceColumns, useInstanceName } from './drain.tsx'
import { ListPanel } from './list-panel.tsx'
import { pageMessages } from './page-messages.ts'

export function Field(props: {
  readonly label: string
  readonly value: string
  readonly placeholder?: string | undefined
  /** A dialog puts the focus on its first empty required field. */
  readonly isRequired?: boolean
  readonly onChange: (value: string) => void
}): ReactNode {
  const { label, value, placeholder = '', isRequired = false, onChange } = props
  return (
    <label>
      {label}
      <Input
        required={isRequired}
        value={value}
        placeholder={placeholder}
        onChange={({ target }) => onChange(target.value)}
      />
    </label>
  )
}

export function WeightButton(props: ProviderName & { readonly weight: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const [text, setText] = useState('')
  const [force, setForce] = useState(false)
  const [isLast, setIsLast] = useState(false)
  const isValid = /^\d+$/.test(text.trim())
  const { application, address } = props
  return (
    <ReasonDialog
      api={registry}
      method="setWeight"
      request={{ application, address: instanceAddressOf(address), weight: Number(text), force }}
      action={t('setWeight')}
      title={t('setWeightTitle', { instance: useInstanceName(props) })}
      isReady={isValid && (force || !isLast)}
      onOpen={() => (setText(props.weight), setForce(false))}
    >
      <p>{t('setWeightHint')}</p>
      <Field label={t('attribute.weight')} value={text} onChange={setText} />
      {isValid && Number(text) === 0 ? (
        <LastProviderWarning
          {...props}
          label={t('setAnyway')}
          force={force}
          onForce={setForce}
          onLast={setIsLast}
        />
      ) : null}
    </ReasonDialog>
  )
}

export function ResetWeightButton({ application, address }: ProviderName): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <ReasonDialog
      api={registry}
      method="resetWeight"
      request={{ application, address: instanceAddressOf(address) }}
      action={t('resetWeight')}
      title={t('resetWeightTitle', { instance: useInstanceName({ application, address }) })}
    >
      <p>{t('resetWeightHint')}</p>
    </ReasonDialog>
  )
}

export function BlockButton(): ReactNode {
  const { t } = useMessages(pageMessages)
  const [ip, setIp] = useState('')
  const [force, setForce] = useState(false)
  return (
    <ReasonDialog
      api={registry}
      method="block"
      request={{ ip: ip.trim(), force }}
      action={t('block')}
      title={t('block')}
      isReady={ip.trim() !== ''}
      onOpen={() => (setIp(''), setForce(false))}
    >
      <p>{t('blockHint')}</p>
      <Field label={t('ip')} value={ip} placeholder="10.0.0.7" isRequired onChange={setIp} />
      <ForceBox label={t('blockAnyway')} force={force} onForce={setForce} />
    </ReasonDialog>
  )
}

export function PauseButton(): ReactNode {
  const { t } = useMessages(pageMessages)
  const { data } = useAnswer(registry, 'overrides')
  const method = data?.pause ? 'resume' : 'pause'
  return (
    <ReasonDialog
      key={method}
      api={registry}
      method={method}
      request={{}}
      action={t(method)}
      title={t(`${method}Title`)}
      isPrimary={method === 'resume'}
      isDisabled={data === undefined}
    >
      <p>{t(`${method}Hint`)}</p>
    </ReasonDialog>
  )
}

export function Weights(): ReactNode {
  const { t } = useMessages(pageMessages)
  type Row = Overrides['weights'][number]
  const weight = { key: 'weight', title: t('attribute.weight'), render: (one: Row) => one.weight }
  const action = useActionColumn<Row>((one) => <ResetWeightButton {...one} />)
  return (
    <ListPanel
      title={t('weights')}
      query={useAnswer(registry, 'overrides')}
      rowsOf={({ weights }) => weights}
      columns={[...useInstanceColumns(t('absent')), weight, action]}
      rowKey={providerKeyOf}
    />
  )
}

export function Blocks(): ReactNode {
  const { t } = useMessages(pageMessages)
  const action = useActionColumn<Overrides['blocks'][number]>(({ ip }) => (
    <ReasonDialog
      api={registry}
      method="unblock"
      request={{ ip }}
      action={t('unblock')}
      title={t('unblockTitle', { ip })}
    >
      <p>{t('unblockHint')}</p>
    </ReasonDialog>
  ))
  return (
    <ListPanel
      title={t('blocks')}
      query={useAnswer(registry, 'overrides')}
      rowsOf={({ blocks }) => blocks}
      columns={[
        { key: 'ip', title: t('ip'), place: 'lead', render: ({ ip }) => <code>{ip}</code> },
        useAuthorColumn(),
        action,
      ]}
      rowKey={({ ip }) => ip}
    />
  )
}
