/** The dialog that adds, changes or removes one rule. */
import { Facts, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { Input } from 'antd'
import { useState, type ReactNode } from 'react'
import type { RuleKind } from '../src/rules.ts'
import { config } from './api.ts'
import { formatApplication, type ResourceName } from './guard-card.tsx'
import { pageMessages } from './page-messages.ts'
import { fieldsOf, newRule, readField, writeField, type Draft } from './rule-fields.ts'

/**
 * A position in the list of rules of one kind. For a new rule, `index` is the length of the list.
 */
export interface RulePosition {
  readonly row: ResourceName
  /** The version of the settings that has `rules`. */
  readonly version: number
  readonly isRollingOut: boolean
  readonly kind: RuleKind
  readonly rules: readonly Draft[]
  readonly index: number
}

export function RuleFacts({
  kind,
  rule,
}: {
  readonly kind: RuleKind
  readonly rule: Draft
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const facts = fieldsOf(kind, rule).map((field) => {
    const text = readField(rule, field)
    return [t(field.label), field.choices ? t(field.choices[Number(text)]!) : text || null] as const
  })
  return <Facts facts={facts} />
}

/**
 * The edit is applied to the current list, so changes of other rules and settings do not conflict
 * with it. If this rule changes, the panel replaces the dialog.
 */
export function RuleDialog({
  position: { row, kind, rules, index, version, isRollingOut },
  verb,
}: {
  readonly position: RulePosition
  readonly verb: 'add' | 'change' | 'remove'
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const createDraft = (): Draft => rules[index] ?? newRule(kind, row.resource)
  const [draft, setDraft] = useState(createDraft)
  const values = {
    [`guard.${kind}`]: rules.toSpliced(index, 1, ...(verb === 'remove' ? [] : [draft])),
  }
  return (
    <ReasonDialog
      api={config}
      method="set"
      request={{
        application: row.application,
        namespace: row.namespace,
        values,
        ifMatch: version,
      }}
      action={t(verb === 'add' ? `add.${kind}` : verb)}
      title={t(`kind.${kind}`)}
      isDisabled={isRollingOut}
      onOpen={() => setDraft(createDraft)}
    >
      <p>
        {t(`about.${kind}`)} {t('effect', { application: formatApplication(row) })}
      </p>
      {verb === 'remove' ? (
        <RuleFacts kind={kind} rule={draft} />
      ) : (
        <div className="guard-form">
          {fieldsOf(kind, draft).map((field) => {
            const inputProps = {
              defaultValue: readField(draft, field),
              onChange: ({ target }: { readonly target: { readonly value: string } }) =>
                setDraft(writeField(draft, field, target.value)),
            }
            return (
              <label key={field.name}>
                {t(field.label)}
                {field.choices === undefined ? (
                  <Input
                    {...inputProps}
                    {...(!field.isText && { type: 'number', min: 0, step: 'any' })}
                  />
                ) : (
                  <select {...inputProps}>
                    {field.choices.map((labelKey, value) => (
                      <option key={labelKey} value={value}>
                        {t(labelKey)}
                      </option>
                    ))}
                  </select>
                )}
              </label>
            )
          })}
        </div>
      )}
    </ReasonDialog>
  )
}
