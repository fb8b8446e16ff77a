/** The static instances with their health, and the dialogs that add and remove them. */
import {
  Choice,
  Label,
  ReasonDialog,
  useAnswer,
  useMessages,
  useServerNow,
} from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import type { CheckedInstance } from '../src/api.ts'
import { checkTypes, parsePairs } from '../src/health/instance.ts'
import { registry } from './api.ts'
import { useActionColumn } from './drain.tsx'
import { ListPanel } from './list-panel.tsx'
import { Field } from './overrides.tsx'
import { pageMessages } from './page-messages.ts'
import { keyOf, ServiceLink, type Service } from './service-name.tsx'

const tones = { unknown: 'calm', healthy: 'good', unhealthy: 'bad' } as const

/** Shows the instances of one service, of one namespace or of all, the unhealthy ones first. */
export function StaticInstances(props: {
  readonly service?: Service
  readonly namespace?: string
}): ReactNode {
  const { service, namespace } = props
  const { t, format } = useMessages(pageMessages)
  const columns: readonly Column<CheckedInstance>[] = [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: (one) => <code>{one.address}</code>,
    },
    { key: 'service', title: t('service'), render: (one) => <ServiceLink service={one} /> },
    {
      key: 'check',
      title: t('field.check'),
      render: ({ check, checkPath, intervalMs }) =>
        check === 'none'
          ? t('check.none')
          : t('checkEvery', {
              check: `${t(`check.${check}`)} ${checkPath}`.trim(),
              interval: format.duration(intervalMs),
            }),
    },
    { key: 'health', title: t('state'), place: 'wide', render: (one) => <Health instance={one} /> },
    useActionColumn((one) => <RemoveButton instance={one} />),
  ]
  return (
    <ListPanel
      title={t('staticInstances')}
      query={useAnswer(registry, 'instances', service ?? { namespace })}
      rowsOf={(instances) =>
        instances.toSorted((a, b) => Number(a.state === 'healthy') - Number(b.state === 'healthy'))
      }
      columns={columns.filter(({ key }) => service === undefined || key !== 'service')}
      rowKey={(one) => keyOf(one) + one.address}
    />
  )
}

function Health({ instance }: { readonly instance: CheckedInstance }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { state, since, listing, lastError } = instance
  const isExpected = listing === (state === 'healthy' ? 'listed' : 'unlisted')
  return (
    <div className="stacked registry-health">
      <span>
        <Label tone={tones[state]}>{t(`health.${state}`)}</Label>{' '}
        <span className="quiet">{t('since', { time: format.time(since, now) })}</span>
      </span>
      {isExpected ? null : <span>{t(listing === 'listed' ? 'listedElsewhere' : listing)}</span>}
      {lastError === '' ? null : (
        <span className="quiet">{t('lastError', { error: lastError })}</span>
      )}
    </div>
  )
}

function RemoveButton({ instance }: { readonly instance: CheckedInstance }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { dataId, namespace, group, address } = instance
  return (
    <ReasonDialog
      api={registry}
      method="removeInstance"
      request={{ dataId, namespace, group, address }}
      action={t('removeInstance')}
      title={t('removeInstanceTitle', { address })}
    >
      <p>{t('removeInstanceHint', { dataId })}</p>
    </ReasonDialog>
  )
}

/** The optional fields of the dialog, each with its placeholder. A number is the default. */
const optionalFields = {
  group: 'DEFAULT_GROUP',
  application: '',
  zone: '',
  weight: 100,
  metadata: 'version=2,canary=yes',
  checkPort: 0,
  intervalMs: 5000,
  timeoutMs: 2000,
  healthyAfter: 2,
  unhealthyAfter: 3,
} as const
type OptionalField = keyof typeof optionalFields
type MainField = 'dataId' | 'address' | 'namespace' | 'check' | 'checkPath'
type Texts = Partial<Record<MainField | OptionalField, string>>

/** @param props.namespace the namespace that the page shows; empty for all. */
export function AddInstanceButton({ namespace }: { readonly namespace: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const [texts, setTexts] = useState<Texts>({})
  const { check = 'tcp' } = texts
  const field = (name: keyof Texts, placeholder: string): ReactNode => (
    <Field
      key={name}
      label={t(`field.${name}`)}
      value={texts[name] ?? ''}
      placeholder={placeholder}
      isRequired={name === 'dataId' || name === 'address'}
      onChange={(text) => setTexts({ ...texts, [name]: text })}
    />
  )
  return (
    <ReasonDialog
      api={registry}
      method="addInstance"
      request={{ ...requestOf(texts), ifMatch: null }}
      action={t('addInstance')}
      title={t('addInstance')}
      isReady={Boolean(texts.dataId?.trim() && texts.address?.trim())}
      onOpen={() => setTexts({ namespace })}
    >
      <p>{t('addInstanceHint')}</p>
      {field('dataId', 'shop.Prices')}
      {field('address', '10.0.0.7:8080')}
      {field('namespace', 'default')}
      <label>
        {t('field.check')}
        <Choice
          label={t('field.check')}
          value={check}
          options={checkTypes.map((type) => [type, t(`check.${type}`)])}
          onChange={(type) => setTexts({ ...texts, check: type, checkPath: '' })}
        />
      </label>
      {/^(http|grpc)/.test(check) ? field('checkPath', check === 'grpc' ? '' : '/health') : null}
      <details className="registry-fields">
        <summary>{t('moreFields')}</summary>
        <div>
          {Object.entries(optionalFields).map(([name, hint]) =>
            field(name as OptionalField, String(hint)),
          )}
        </div>
      </details>
    </ReasonDialog>
  )
}

/** A text that does not have the form of its field is sent as it is, and the response explains it. */
function requestOf(texts: Texts): Record<string, unknown> {
  const entries = Object.entries(texts).map(([name, text]) => [name, text.trim()] as const)
  return Object.fromEntries(
    entries
      .filter(([, text]) => text !== '')
      .map(([name, text]) => {
        if (name === 'metadata') return [name, parsePairs(text) ?? text]
        const isNumber = typeof optionalFields[name as OptionalField] === 'number'
        return [name, isNumber && /^\d+$/.test(text) ? Number(text) : text]
      }),
  )
}
