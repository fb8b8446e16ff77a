/** Replaces the page when the control plane requires its token. */
import { Button, Input } from 'antd'
import { useId, useState, type ReactNode } from 'react'
import { ApiError, signIn } from '../live/api.ts'
import { useLive } from '../live/live.tsx'
import { useMessages } from '../messages/language.tsx'
import '../styles/token-form.css'

export function TokenForm(): ReactNode {
  const { t } = useMessages()
  const { tryNow } = useLive()
  const id = useId()
  const [token, setToken] = useState('')
  const [problem, setProblem] = useState('')

  async function submit(event: React.FormEvent): Promise<void> {
    event.preventDefault()
    try {
      await signIn(token.trim())
      tryNow()
    } catch (error) {
      const isWrong = error instanceof ApiError && error.status === 401
      setProblem(isWrong ? t('token.wrong') : String(error))
    }
  }

  return (
    <form className="panel token-form" onSubmit={(event) => void submit(event)}>
      <h1>{t('token.title')}</h1>
      <p className="quiet">{t('token.hint')}</p>
      <label htmlFor={id}>{t('token.field')}</label>
      <Input.Password
        id={id}
        autoFocus
        required
        autoComplete="current-password"
        value={token}
        status={problem === '' ? '' : 'error'}
        onChange={({ target }) => setToken(target.value)}
      />
      {problem === '' ? null : (
        <p className="error-text" role="alert">
          {problem}
        </p>
      )}
      <Button type="primary" htmlType="submit" disabled={token.trim() === ''}>
        {t('token.enter')}
      </Button>
    </form>
  )
}
