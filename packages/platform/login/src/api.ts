/**
 * The admin API for users. No request contains a password: the server generates passwords and shows
 * each password only once.
 */
import { withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

/** The roles of users, lowest first. */
export const userRoles = ['viewer', 'operator', 'admin'] as const
export type UserRole = (typeof userRoles)[number]

/** The minimum length of a password, in characters. */
export const minPasswordLength = 12

/** The response of `/api/login/me`. */
export interface Me {
  /** @format The user who is logged in, or null. */
  readonly person: {
    readonly name: string
    readonly role: UserRole
    readonly isLocal: boolean
  } | null
  /** The URL that begins a login through OpenID Connect; null without a provider. */
  readonly oidcUrl: string | null
}

const role = v.picklist(userRoles)
const name = v.pipe(
  v.string(),
  v.regex(
    /^[a-z0-9][a-z0-9._@-]{0,63}$/,
    'must be up to 64 lower-case letters, digits and . _ @ -',
  ),
  v.description('Name of a local user.'),
)
const UserRow = v.object({ name: v.string(), role, isLocal: v.boolean(), sessionCount: v.number() })
export type UserRow = ShownBy<typeof UserRow>
const WithPassword = v.object({ name: v.string(), password: v.string() })
const userList = v.array(UserRow)

const contract = defineContract('settee.Login', {
  users: method({
    http: 'GET /users',
    role: 'admin',
    summary: 'List the local users and all other users who are logged in.',
    request: v.object({}),
    response: userList,
  }),
  addUser: method({
    http: 'POST /users/:name/add',
    role: 'admin',
    summary: 'Create a local user, and show the password once.',
    request: v.object({ name, role }),
    response: WithPassword,
  }),
  setRole: method({
    http: 'POST /users/:name/role',
    role: 'admin',
    summary: "Change a local user's role, and end their sessions.",
    request: v.object({ name, role }),
    response: userList,
  }),
  resetPassword: method({
    http: 'POST /users/:name/reset',
    role: 'admin',
    summary: "Reset a local user's password, show it once, and end their sessions.",
    request: v.object({ name }),
    response: WithPassword,
  }),
  removeUser: method({
    http: 'POST /users/:name/remove',
    role: 'admin',
    summary: 'Remove a local user, and end their sessions.',
    request: v.object({ name }),
    response: userList,
  }),
  endSessions: method({
    http: 'POST /users/:name/end',
    role: 'admin',
    summary: 'End all sessions and personal tokens of a user.',
    request: v.object({
      name: v.pipe(
        v.string(),
        v.maxLength(400),
        v.description('Name of the user, as in the list of users.'),
      ),
    }),
    response: userList,
  }),
})

const sameRole = {
  read: 'users',
  select: (users: readonly UserRow[], request: Pick<UserRow, 'name'>) =>
    users.find((one) => one.isLocal && one.name === request.name)?.role,
} as const

export const loginApi = withPreconditions(contract, {
  addUser: sameRole,
  setRole: sameRole,
  resetPassword: sameRole,
  removeUser: sameRole,
})
