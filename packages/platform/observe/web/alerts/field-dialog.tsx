/**
 * A dialog with a form for a rule or a mute. The control plane validates it, and the dialog shows
 * any error.
 */
import { Choice, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { Input } from 'antd'
import { useState, type ReactNode } from 'react'
import { withCurrentNames } from '../../src/alerts/former-names.ts'
import type { RecurringMute, Rule } from '../../src/alerts/api.ts'
import { alerts } from './api.ts'
import { pageMessages } from './page-messages.ts'

type Field = keyof Rule | keyof RecurringMute | 'until'
type Fields = Readonly<Partial<Record<Field, string>>>

const choices = { severity: ['warning', 'critical'], missing: ['alert', 'ignore'] } as const

export function FieldDialog(props: {
  readonly method: 'set' | 'quiet' | 'silence'
  readonly action: string
  readonly hint: string
  /** The fields to show, in order, with their initial values. */
  readonly preset: Fields
  /** The name of the item to edit. Without it, the dialog creates an item. */
  readonly name?: string
}): ReactNode {
  const { method, action, name } = props
  const [editedFields, setEditedFields] = useState<Fields>({})
  const fields = { ...props.preset, ...editedFields }
  return (
    <ReasonDialog
      api={alerts}
      method={method}
      request={{ name, ...fields, ...(name === undefined && { ifMatch: null }) }}
      action={action}
      subject={name && withCurrentNames(name)}
      onOpen={() => setEditedFields({})}
    >
      <p>{props.hint}</p>
      <Inputs fields={fields} onChange={(edit) => setEditedFields({ ...editedFields, ...edit })} />
    </ReasonDialog>
  )
}

function Inputs({
  fields,
  onChange,
}: {
  readonly fields: Fields
  readonly onChange: (fields: Fields) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <div className="alerts-fields">
      {(Object.entries(fields) as [Field, string][]).map(([field, value]) => {
        const setValue = (next: string): void => onChange({ [field]: next })
        const label = t(`field.${field}`)
        return (
          <label key={field} data-field={field}>
            {label}
            {field === 'severity' || field === 'missing' ? (
              <Choice
                label={label}
                value={value}
                options={choices[field].map((one) => [one, t(`state.${one}`)])}
                onChange={setValue}
              />
            ) : (
              <Input
                required={field !== 'summary'}
                spellCheck={false}
                value={value}
                onChange={({ target }) => setValue(target.value)}
              />
            )}
          </label>
        )
      })}
    </div>
  )
}
