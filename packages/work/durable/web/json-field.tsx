/** The field of a dialog in which an operator enters an input or the data of an event. */
import { Input } from 'antd'
import type { ReactNode } from 'react'

export function JsonField(props: {
  readonly label: string
  readonly hint: string
  /** The fields that a schema expects. */
  readonly type?: string | undefined
  readonly value: string
  readonly onChange: (value: string) => void
}): ReactNode {
  return (
    <div>
      <label>
        {props.label}
        <Input.TextArea
          rows={3}
          value={props.value}
          spellCheck={false}
          onChange={({ target }) => props.onChange(target.value)}
        />
      </label>
      {props.type && <pre className="durable-lines">{props.type}</pre>}
      <p className="quiet">{props.hint}</p>
    </div>
  )
}
