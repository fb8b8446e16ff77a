/** The alerts card of the overview: the firing rules, and a notice if no webhook is configured. */
import { Card, Label, linkTo, Loaded, useAnswer, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { withCurrentNames } from '../../src/alerts/former-names.ts'
import type { Alert } from '../../src/alerts/api.ts'
import { alerts, isActive } from './api.ts'
import { alertMessages } from './messages.ts'

/** The maximum number of rules on the card. */
const maxRules = 5

export function AlertCard(): ReactNode {
  const { t } = useMessages(alertMessages)
  const { data: webhooks } = useAnswer(alerts, 'webhooks')
  return (
    <Card title={t('nav')} to={linkTo('/alerts')}>
      <Loaded query={useAnswer(alerts, 'list')}>
        {(alertList) => <FiringRules alertList={alertList} />}
      </Loaded>
      {webhooks?.length === 0 ? <p className="quiet">{t('webhooks.none')}</p> : null}
    </Card>
  )
}

function FiringRules({ alertList }: { readonly alertList: readonly Alert[] }): ReactNode {
  const { t } = useMessages(alertMessages)
  const byRule = Map.groupBy(alertList.filter(isActive), ({ rule }) => withCurrentNames(rule))
  if (byRule.size === 0) return <p className="quiet">{t('list.none')}</p>
  return (
    <ul className="lines">
      {[...byRule].slice(0, maxRules).map(([rule, ruleAlerts]) => (
        <li key={rule}>
          <span>{ruleAlerts.length === 1 ? rule : `${rule} × ${ruleAlerts.length}`}</span>
          <StateLabel alert={ruleAlerts[0]!} />
        </li>
      ))}
    </ul>
  )
}

const tones = {
  critical: 'bad',
  warning: 'waiting',
  pending: 'active',
  recovering: 'calm',
  recovered: 'good',
  noData: 'calm',
  ruleRemoved: 'calm',
} as const

export function StateLabel({ alert }: { readonly alert: Alert }): ReactNode {
  const { t } = useMessages(alertMessages)
  const firingStatus = alert.isRecovering ? 'recovering' : alert.severity
  const status = alert.ending ?? (alert.state === 'pending' ? 'pending' : firingStatus)
  return <Label tone={tones[status]}>{t(`state.${status}`)}</Label>
}
