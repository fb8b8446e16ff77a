/** What admins do with users. No request has a password: those are made here, and shown once. */
import type { ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

/** The least first. */
export const personRoles = ['viewer', 'operator', 'admin'] as const
export type PersonRole = (typeof personRoles)[number]

/** Characters of a password, at least. */
export const minPasswordLength = 12

/** The answer of `/api/login/me`. */
export interface Me {
  /** Null when nobody is logged in. */
  readonly person: {
    readonly name: string
    readonly role: PersonRole
    readonly isLocal: boolean
  } | null
  /** Where a login through OpenID Connect begins; null without a provider. */
  readonly oidcUrl: string | null
}

const role = v.picklist(personRoles)
const name = v.pipe(
  v.string(),
  v.regex(/^[a-z0-9][a-z0-9._@-]{0,63}$/, 'must be up to 64 small letters, digits and . _ @ -'),
  v.description('Of a local user.'),
)
const Person = v.object({ name: v.string(), role, isLocal: v.boolean(), sessionCount: v.number() })
export type Person = ShownBy<typeof Person>
const WithPassword = v.object({ name: v.string(), password: v.string() })
const people = v.array(Person)

export const loginApi = defineContract('settee.Login', {
  users: method({
    http: 'GET /users',
    role: 'admin',
    summary: 'The local users, and who else is logged in.',
    request: v.object({}),
    response: people,
  }),
  addUser: method({
    http: 'POST /users/:name/add',
    role: 'admin',
    summary: 'Makes a local user, and shows the password once.',
    request: v.object({ name, role }),
    response: WithPassword,
  }),
  setRole: method({
    http: 'POST /users/:name/role',
    role: 'admin',
    summary: 'Gives a local user another role, and ends their sessions.',
    request: v.object({ name, role }),
    response: people,
  }),
  resetPassword: method({
    http: 'POST /users/:name/reset',
    role: 'admin',
    summary: 'Gives a local user a new password, shown once, and ends their sessions.',
    request: v.object({ name }),
    response: WithPassword,
  }),
  removeUser: method({
    http: 'POST /users/:name/remove',
    role: 'admin',
    summary: 'Removes a local user, and ends their sessions.',
    request: v.object({ name }),
    response: people,
  }),
  endSessions: method({
    http: 'POST /users/:name/end',
    role: 'admin',
    summary: 'Ends all sessions and personal tokens of somebody.',
    request: v.object({
      name: v.pipe(v.string(), v.maxLength(400), v.description('As in the list of users.')),
    }),
    response: people,
  }),
})
