/** The admin handlers that manage users. */
import type { AdminHandlers } from '@settee/boot/internal'
import type { loginApi, UserRow } from '../api.ts'
import type { User } from '../core/accounts.ts'
import { loginError } from '../errors.ts'
import { firstAdmin, type AuthService } from '../server/auth-service.ts'
import { randomText } from '../server/passwords.ts'

const passwordBytes = 18

export function serveUsers(auth: AuthService): AdminHandlers<typeof loginApi.methods> {
  function findUser(name: string): User {
    const user = auth.accounts.users.get(name)
    if (user !== undefined) return user
    throw loginError('SETTEE_LOGIN_NO_USER', `there is no local user "${name}"`)
  }
  /** Admins cannot demote or remove themselves, so the last admin always remains. */
  function findOtherUser(name: string, by: string): User {
    if (name !== by) return findUser(name)
    throw loginError(
      'SETTEE_LOGIN_REFUSED',
      'you cannot change your own role or remove yourself; ask another admin',
    )
  }
  return {
    timeline: () => [],
    users: () => listUsers(auth),
    async addUser({ name, role }, { describe }) {
      if (name === firstAdmin) {
        throw loginError(
          'SETTEE_LOGIN_REFUSED',
          'the name "admin" is reserved for --login.admin-password-file',
        )
      }
      const password = randomText(passwordBytes)
      await auth.commit({
        kind: 'add',
        user: { name, role, passwordHash: await auth.passwords.hash(password) },
      })
      const undo = { method: 'removeUser', request: { name } }
      describe({ message: `added the user "${name}"`, after: role, undo })
      return { name, password }
    },
    async setRole({ name, role }, { by, describe }) {
      const user = findOtherUser(name, by)
      await auth.commit({ kind: 'edit', name, to: { role }, premise: { user } })
      const undo = { method: 'setRole', request: { name, role: user.role } }
      describe(
        role === user.role
          ? { message: `ended the sessions of "${name}", who already had the role ${role}` }
          : { message: `changed the role of "${name}"`, before: user.role, after: role, undo },
      )
      return listUsers(auth)
    },
    async resetPassword({ name }, { describe }) {
      findUser(name)
      const password = randomText(passwordBytes)
      await auth.commit({
        kind: 'edit',
        name,
        to: { passwordHash: await auth.passwords.hash(password) },
      })
      describe({ message: `reset the password of "${name}"` })
      return { name, password }
    },
    async removeUser({ name }, { by, describe }) {
      const { role } = findOtherUser(name, by)
      await auth.commit({ kind: 'remove', name })
      describe({ message: `removed the user "${name}"`, before: role })
      return listUsers(auth)
    },
    async endSessions({ name }, { describe }) {
      // Reject an unknown name, so that a typo does not look like a successful logout.
      if (!listUsers(auth).some((one) => one.name === name)) {
        throw loginError('SETTEE_LOGIN_NO_USER', `nobody is logged in as "${name}"`)
      }
      await auth.commit({ kind: 'endAll', name })
      describe({ message: `ended the sessions of "${name}"` })
      return listUsers(auth)
    },
  }
}

function listUsers({ accounts: { users, sessions }, ctx }: AuthService): readonly UserRow[] {
  const now = ctx.clock.now()
  const sessionsByName = Map.groupBy(
    sessions.values().filter(({ expiresAt }) => expiresAt > now),
    ({ name }) => name,
  )
  return [...new Set([...users.keys(), ...sessionsByName.keys()])].toSorted().map((name) => {
    const userSessions = sessionsByName.get(name) ?? []
    return {
      name,
      role: (users.get(name) ?? userSessions[0]!).role,
      isLocal: users.has(name),
      sessionCount: userSessions.length,
    }
  })
}
