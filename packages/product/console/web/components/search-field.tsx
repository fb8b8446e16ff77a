/** A field that filters the list below it; the filter is part of the address. */
import { SearchOutlined } from '@ant-design/icons'
import { Input } from 'antd'
import { useEffect, useState, type ReactNode } from 'react'

/** The pause in typing after which the filter is applied, in ms. */
const debounceMs = 200

export function SearchField(props: {
  readonly label: string
  readonly value: string
  readonly onChange: (value: string) => void
}): ReactNode {
  const { label, value, onChange } = props
  const [text, setText] = useState(value)
  const [syncedValue, setSyncedValue] = useState(value)
  // The address can also change from outside, for example with the Back button.
  if (syncedValue !== value) {
    setSyncedValue(value)
    if (text.trim() !== value) setText(value)
  }
  useEffect(() => {
    // Pasted text often has spaces around it.
    if (text === value || text.trim() === value) return
    const timer = setTimeout(() => onChange(text.trim()), debounceMs)
    return () => clearTimeout(timer)
  })
  return (
    <Input
      allowClear
      className="search-field"
      prefix={<SearchOutlined aria-hidden="true" />}
      aria-label={label}
      placeholder={label}
      value={text}
      onChange={({ target }) => setText(target.value)}
    />
  )
}
