/** The login page, which replaces every other page while no user is logged in. */
import { askLogin, useTitle, useMessages } from '@settee/console/internal/web'
import { Button } from 'antd'
import { useEffect, useState, type ReactNode } from 'react'
import type { Me } from '../src/api.ts'
import { Field, LoginForm } from './login-form.tsx'
import { pageMessages } from './page-messages.ts'
import { leaveForProvider } from './return-address.ts'

/** No account has a longer name. */
const maxNameLength = 64

export function LoginPage(): ReactNode {
  const { t } = useMessages(pageMessages)
  const [me, setMe] = useState<Me>()
  useTitle(t('logIn'))
  useEffect(() => void askLogin<Me>('me').then(setMe, () => {}), [])
  const outcome = new URLSearchParams(location.search).get('login')
  return (
    <div className="panel token-form">
      <h1>{t('title')}</h1>
      {(outcome === 'noRole' || outcome === 'failed') && (
        <p className="error-text" role="alert">
          {t(outcome)}
        </p>
      )}
      {me?.oidcUrl && (
        <>
          <Button type="primary" onClick={() => leaveForProvider(me.oidcUrl!)}>
            {t('oidc')}
          </Button>
          <p className="quiet">{t('orLocal')}</p>
        </>
      )}
      <LoginForm route="cookie" action={t('logIn')} isPrimary={!me?.oidcUrl}>
        <Field
          label={t('name')}
          name="name"
          autoComplete="username"
          maxLength={maxNameLength}
          autoFocus
        />
        <Field
          label={t('password')}
          name="password"
          type="password"
          autoComplete="current-password"
        />
      </LoginForm>
    </div>
  )
}
