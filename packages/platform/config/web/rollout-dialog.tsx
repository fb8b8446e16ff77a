/**
 * The dialog for the options of a rollout. The control plane validates them, and the dialog shows
 * its errors.
 */
import { Choice, useMessages } from '@settee/console/internal/web'
import { durationMsOf, durationUnits, formatScaled } from '@settee/kit/internal/units'
import { Input } from 'antd'
import { useState, type ComponentProps, type ReactNode } from 'react'
import { planDefaults } from '../src/api.ts'
import { pageMessages } from './page-messages.ts'
import { PublishDialog } from './publish-dialog.tsx'

type Field = keyof typeof planDefaults

const defaultTexts = {
  ...Object.fromEntries(
    Object.entries(planDefaults).map(([field, value]) => [field, String(value)]),
  ),
  holdMs: formatScaled(planDefaults.holdMs, durationUnits),
} as Readonly<Record<Field, string>>

const choices = { shareOf: ['instances', 'users'], manual: ['false', 'true'] } as const
const basicFields = ['steps', 'shareOf', 'holdMs', 'manual'] as const
const advancedFields = [
  'atAddresses',
  'withLabels',
  'inZone',
  'minCalls',
  'maxErrorRise',
  'maxLatencyRise',
] as const

export function RolloutDialog(
  props: Omit<ComponentProps<typeof PublishDialog>, 'method' | 'action'>,
): ReactNode {
  const { t } = useMessages(pageMessages)
  const [texts, setTexts] = useState(defaultTexts)
  const plan = Object.fromEntries(
    Object.entries(texts).map(([field, text]) => [field, parseField(field as Field, text.trim())]),
  )
  function renderField(field: Field): ReactNode {
    const fieldProps = { label: t(`plan.${field}`), value: texts[field] }
    const setField = (text: string): void => setTexts({ ...texts, [field]: text })
    return (
      <label key={field}>
        {fieldProps.label}
        {field === 'shareOf' || field === 'manual' ? (
          <Choice
            {...fieldProps}
            options={choices[field].map((one) => [one, t(`plan.${one}`)])}
            onChange={setField}
          />
        ) : (
          <Input value={fieldProps.value} onChange={({ target }) => setField(target.value)} />
        )}
      </label>
    )
  }
  return (
    <PublishDialog
      {...props}
      isPrimary
      method="rollout"
      action={t('rollOut')}
      plan={plan}
      onOpen={() => setTexts(defaultTexts)}
    >
      <div className="config-plan">{basicFields.map(renderField)}</div>
      <details>
        <summary>{t('advancedOptions')}</summary>
        <div className="config-plan">{advancedFields.map(renderField)}</div>
      </details>
    </PublishDialog>
  )
}

/**
 * Non-numeric input is kept as text, which the control plane refuses. This way an empty field does
 * not become 0.
 */
function parseField(field: Field, text: string): string | number | boolean {
  if (field === 'manual') return text === 'true'
  if (field === 'steps')
    return text
      .split(/[\s,，%]+/)
      .filter(Boolean)
      .join(',')
  if (field === 'holdMs') return durationMsOf(text) ?? text
  return typeof planDefaults[field] === 'number' && /^\d+$/.test(text) ? Number(text) : text
}
