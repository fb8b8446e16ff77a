/** The overview's card of sagas or workflows. It is part of the first page load. */
import type { Messages } from '@settee/console/internal/messages'
import {
  Card,
  Counts,
  Loaded,
  useAnswer,
  useMessages,
  type Api,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { contract, type SharedApi } from './api.ts'
import { useVersions } from './kind.ts'
import { durableMessages } from './messages.ts'

/** The methods that the card calls, for a section that loads its own contract later. */
export function cardApiOf(module: string): Api {
  return { module, contract }
}

export function CountsCard(props: {
  readonly api: Api
  readonly messages: Messages<'nav'>
}): ReactNode {
  const { t } = useMessages(durableMessages)
  const title = useMessages(props.messages).t('nav')
  const to = `#/${props.api.module}s`
  const { data: reports = [] } = useAnswer(props.api as SharedApi, 'reports')
  const value = reports.reduce((sum, { count }) => sum + count, 0)
  const reported =
    value === 0
      ? []
      : [{ name: t('reported'), value, to: `${to}?only=reported`, tone: 'bad' as const }]
  return (
    <Card title={title} to={to}>
      <Loaded query={useVersions(props)}>
        {(definitions) => (
          <Counts
            counts={[
              ...(['open', 'stuck'] as const).map((group) => ({
                name: t(group),
                value: definitions.reduce((sum, { counts }) => sum + counts[group]!, 0),
                to: `${to}?only=${group}`,
                ...(group === 'stuck' && { tone: 'bad' as const }),
              })),
              ...reported,
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}
