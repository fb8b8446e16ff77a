/**
 * The alerts section of the console. While an alert fires, the overview does not show a healthy
 * status.
 */
import { AlertOutlined } from '@ant-design/icons'
import { addressOf, latePage, type Section, type Localizer } from '@settee/console/internal/web'
import type { Alert } from '../../src/alerts/api.ts'
import { AlertCard } from './alert-card.tsx'
import { alerts, isActive } from './api.ts'
import { alertMessages } from './messages.ts'

export const section: Section = {
  api: alerts,
  messages: alertMessages,
  icon: <AlertOutlined />,
  order: 40,
  pages: { '/alerts': latePage(async () => (await import('./alerts-page.tsx')).AlertsPage) },
  Card: AlertCard,
  delays: {
    address: addressOf(alerts, 'list'),
    describe(alertList: readonly Alert[], { t }: Localizer<'firing'>) {
      const count = alertList.filter(isActive).length
      return count === 0 ? [] : [t('firing', { count })]
    },
  },
}
