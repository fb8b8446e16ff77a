/** The account page: the current user and role, and for an admin the list of all users. */
import {
  Choice,
  Loaded,
  PageHead,
  Panel,
  ReasonDialog,
  RecordTable,
  system,
  useAnswer,
  useUser,
  useServerNow,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { minPasswordLength, userRoles, type UserRow } from '../src/api.ts'
import { login } from './login-api.ts'
import { Field, LoginForm, ShownOnce } from './login-form.tsx'
import { pageMessages } from './page-messages.ts'

export function AccountPage(): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const [user, now] = [useUser(), useServerNow()]
  const [grant, setGrant] = useState<{ token: string; expiresAt: number }>()
  const hasLogin = useAnswer(system, 'overview').data?.hasLogin
  if (user === null) return <PageHead title={t('account')} hint={t('off')} />
  const { name, role } = user
  // The application that mounts the console has named the user, and manages the account.
  if (!hasLogin) return <PageHead title={name} hint={t(`may.${role}`)} />
  return (
    <>
      <PageHead title={t('account')} hint={t(`may.${role}`)} />
      <Panel title={name} aside={t('hasRole', { role: t(`role.${role}`) })} className="login-stack">
        <div className="login-row">
          <LoginForm route="logout" action={t('logOut')} />
          <LoginForm route="token" action={t('makeToken')} onDone={setGrant} />
        </div>
        {grant && (
          <ShownOnce
            hint={t('tokenHint', { time: format.time(grant.expiresAt, now) })}
            what={t('token.field')}
            text={grant.token}
          />
        )}
      </Panel>
      {role === 'admin' && <Users />}
      {user.isLocal && (
        <Panel title={t('changePassword')}>
          <LoginForm route="password" action={t('changePassword')}>
            <Field
              label={t('password')}
              name="password"
              type="password"
              autoComplete="current-password"
            />
            <Field
              label={t('newPassword', { count: minPasswordLength })}
              name="newPassword"
              type="password"
              autoComplete="new-password"
              minLength={minPasswordLength}
            />
            <p className="quiet">{t('endsAll', { name })}</p>
          </LoginForm>
        </Panel>
      )}
    </>
  )
}

const localUserActions = ['setRole', 'resetPassword', 'endSessions', 'removeUser'] as const

function Users(): ReactNode {
  const { t } = useMessages(pageMessages)
  const currentUserName = useUser()?.name
  const [credentials, setCredentials] = useState<{ name: string; password?: string }>()
  const onDone = (response: unknown): void => setCredentials(response as typeof credentials)
  const renderActions = (user: UserRow): ReactNode => (
    <div className="login-row">
      {(user.isLocal && user.name !== currentUserName
        ? localUserActions
        : (['endSessions'] as const)
      ).map((method) => (
        <UserDialog key={method} method={method} user={user} onDone={onDone} />
      ))}
    </div>
  )
  const columns: readonly Column<UserRow>[] = [
    { key: 'name', title: t('name'), place: 'lead', render: ({ name }) => name },
    { key: 'role', title: t('role'), render: ({ role }) => t(`role.${role}`) },
    { key: 'sessions', title: t('sessions'), render: ({ sessionCount }) => sessionCount },
    { key: 'actions', title: t('actions'), place: 'wide', isObvious: true, render: renderActions },
  ]
  return (
    <Panel title={t('users')} className="login-stack">
      <div>
        <UserDialog method="addUser" onDone={onDone} />
      </div>
      {credentials?.password && (
        <ShownOnce
          hint={t('passwordHint', { name: credentials.name })}
          what={t('password')}
          text={credentials.password}
        />
      )}
      <Loaded query={useAnswer(login, 'users')}>
        {(rows) => (
          <RecordTable
            label={t('users')}
            columns={columns}
            rows={rows}
            rowKey={({ name }) => name}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function UserDialog({
  method,
  user,
  onDone,
}: {
  readonly method: (typeof localUserActions)[number] | 'addUser'
  readonly user?: UserRow
  readonly onDone: (response: unknown) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const initialFields: Record<'name' | 'role', string> = {
    name: user?.name ?? '',
    role: user?.role ?? 'viewer',
  }
  const [{ name, role }, setFields] = useState(initialFields)
  return (
    <ReasonDialog
      api={login}
      method={method}
      request={{ name, role, ...(user === undefined && { ifMatch: null }) }}
      action={t(method)}
      subject={user?.name}
      isReady={name !== '' && (method !== 'setRole' || role !== user?.role)}
      isDisabled={method === 'endSessions' && user?.sessionCount === 0}
      onOpen={() => setFields(initialFields)}
      onDone={onDone}
    >
      {user ? (
        <p>{t('endsAll', { name })}</p>
      ) : (
        <Field
          label={t('name')}
          value={name}
          onChange={({ target }) => setFields({ name: target.value, role })}
        />
      )}
      {(method === 'addUser' || method === 'setRole') && (
        <>
          <label>
            {t('role')}
            <Choice
              label={t('role')}
              value={role}
              options={userRoles.map((one) => [one, t(`role.${one}`)])}
              onChange={(next) => setFields({ name, role: next })}
            />
          </label>
          <p className="quiet">{t.orElse('', `may.${role}`)}</p>
        </>
      )}
    </ReasonDialog>
  )
}
