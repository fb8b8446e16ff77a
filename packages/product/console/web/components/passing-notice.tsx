/** A message from a dialog that no longer exists. It stays until the user closes it. */
import { Button } from 'antd'
import { useEffect, useState, type ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'

const eventName = 'settee-notice'

export function showNotice(text: string): void {
  dispatchEvent(new CustomEvent(eventName, { detail: text }))
}

export function PassingNotice(): ReactNode {
  const { t } = useMessages()
  const [text, setText] = useState('')
  useEffect(() => {
    const show = (event: Event): void => setText((event as CustomEvent<string>).detail)
    addEventListener(eventName, show)
    return () => removeEventListener(eventName, show)
  }, [])
  if (text === '') return null
  return (
    <div className="notice" role="alert">
      <div>{text}</div>
      <Button size="small" onClick={() => setText('')}>
        {t('common.close')}
      </Button>
    </div>
  )
}
