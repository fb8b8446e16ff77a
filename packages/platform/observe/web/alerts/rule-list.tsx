/**
 * The list of rules. It shows how many series each matches, which reveals rules that match nothing.
 */
import {
  Label,
  ReasonDialog,
  RecordTable,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { withCurrentNames } from '../../src/alerts/former-names.ts'
import type { CheckedRule, Rule } from '../../src/alerts/api.ts'
import { alerts } from './api.ts'
import { FieldDialog } from './field-dialog.tsx'
import { pageMessages, translateSummary } from './page-messages.ts'

const newRule: Rule = {
  name: '',
  condition: '',
  for: '1m',
  severity: 'warning',
  missing: 'alert',
  summary: '',
}

export function RuleList({ rows }: { readonly rows: readonly CheckedRule[] }): ReactNode {
  const { t } = useMessages(pageMessages)
  const columns: readonly Column<CheckedRule>[] = [
    {
      key: 'rule',
      title: t('rules.rule'),
      place: 'lead',
      render: ({ name, summary, condition }) => (
        <span className="stacked">
          <span>
            <strong>{withCurrentNames(name)}</strong> {translateSummary(t, summary)}
          </span>
          <code className="quiet">{condition}</code>
        </span>
      ),
    },
    {
      key: 'severity',
      title: t('field.severity'),
      isObvious: true,
      render: ({ severity }) => <Label tone="calm">{t(`state.${severity}`)}</Label>,
    },
    { key: 'for', title: t('field.for'), render: (rule) => rule.for },
    { key: 'series', title: t('rules.series'), align: 'end', render: (rule) => rule.seriesCount },
    {
      key: 'actions',
      title: t('actions'),
      isObvious: true,
      align: 'end',
      render: ({ name, seriesCount: _count, ...preset }) => (
        <>
          <FieldDialog
            method="set"
            name={name}
            action={t('rules.change')}
            hint={t('rules.hint')}
            preset={preset}
          />{' '}
          <ReasonDialog
            api={alerts}
            method="remove"
            request={{ name }}
            action={t('remove')}
            title={t('remove.title', { name: withCurrentNames(name) })}
          >
            <p>{t('rules.removeHint')}</p>
          </ReasonDialog>
        </>
      ),
    },
  ]
  return (
    <>
      <RecordTable
        label={t('rules.title')}
        columns={columns}
        rows={rows}
        rowKey={({ name }) => name}
      />
      <FieldDialog method="set" action={t('rules.add')} hint={t('rules.hint')} preset={newRule} />
    </>
  )
}
