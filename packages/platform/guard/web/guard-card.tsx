/** The limits card of the overview: the resources on which a rule has triggered. */
import {
  Card,
  Counts,
  Label,
  linkTo,
  Loaded,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Figures, ResourceRow } from '../src/api.ts'
import { guard } from './api.ts'
import { guardMessages } from './messages.ts'

const maxRowsOnCard = 5

export function GuardCard(): ReactNode {
  const { t } = useMessages(guardMessages)
  return (
    <Card title={t('nav')} to={linkTo('/guard')}>
      <Loaded query={useAnswer(guard, 'resources')}>
        {(rows) => (
          <>
            <Counts
              counts={[
                { name: t('resources'), value: rows.length, to: linkTo('/guard') },
                {
                  name: t('refusing'),
                  value: rows.filter(filters.refusing).length,
                  to: linkTo('/guard', { only: 'refusing' }),
                  tone: 'waiting',
                },
                {
                  name: t('open'),
                  value: rows.filter(filters.open).length,
                  to: linkTo('/guard', { only: 'open' }),
                  tone: 'bad',
                },
              ]}
            />
            <ul className="lines">
              {rows
                .filter((row) => row.rule !== null)
                .slice(0, maxRowsOnCard)
                .map((row) => (
                  <li key={linkOf(row)}>
                    <a href={linkOf(row)}>{row.resource}</a>
                    <TriggeredRule figures={row} />
                  </li>
                ))}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** A label for the rule that has triggered. */
export function TriggeredRule({
  figures: { rule, refusedCount },
}: {
  readonly figures: Figures
}): ReactNode {
  const { t } = useMessages(guardMessages)
  if (rule === null) return null
  const tone = refusedCount === 0 ? 'active' : rule.kind === 'degrade' ? 'bad' : 'waiting'
  return (
    <Label tone={tone} title={`guard.${rule.kind}[${rule.index}]`}>
      {t(refusedCount === 0 ? 'ruleWouldRefuse' : 'ruleRefuses', { kind: t(`kind.${rule.kind}`) })}
    </Label>
  )
}

export type ResourceName = Pick<ResourceRow, 'application' | 'namespace' | 'resource'>

export function formatApplication({ application, namespace }: ResourceName): string {
  return namespace === 'default' ? application : `${application} (${namespace})`
}

/** The filters of the list, by the value of `only` in its address. */
export const filters = {
  refusing: (row: ResourceRow): boolean => row.refusedCount > 0,
  open: (row: ResourceRow): boolean => row.openCount > 0,
}

export function linkOf({ application, resource, namespace }: ResourceName): string {
  return linkTo('/guard/:application/:resource', { application, resource, namespace })
}
