/** Checks passwords, and issues and looks up session tokens, on top of the replicated accounts. */
import { createHmac } from 'node:crypto'
import { bootError, type AppContext } from '@settee/boot/internal'
import { isSetteeError, messageOf, readTextFile, Secret } from '@settee/kit/internal'
import { minPasswordLength } from '../api.ts'
import type { Accounts, Command, Premise, Session, User } from '../core/accounts.ts'
import { Throttle } from '../core/throttle.ts'
import { loginError } from '../errors.ts'
import type { LoginSettings } from '../settings.ts'
import { Passwords, randomText } from './passwords.ts'
import { loginCatalog } from '../message-catalog.ts'

/** The built-in user who exists while `--login.admin-password-file` is set. */
export const firstAdmin = 'admin'

/** A new session. Its owner receives the token only once. */
export interface Grant {
  readonly token: string
  readonly expiresAt: number
}

type Propose = (command: Command) => Promise<string | undefined>

export class AuthService {
  readonly ctx: AppContext
  readonly config: LoginSettings
  readonly accounts: Accounts
  readonly passwords = new Passwords()
  readonly #propose: Propose
  readonly #throttle = new Throttle()
  readonly #adminPassword: Secret

  /** @throws SETTEE_LOGIN_BAD_OPTION. */
  constructor(ctx: AppContext, config: LoginSettings, accounts: Accounts, propose: Propose) {
    this.ctx = ctx
    this.config = config
    this.accounts = accounts
    this.#propose = propose
    this.#adminPassword = readPassword(config['admin-password-file'])
  }

  /** @throws SETTEE_LOGIN_REFUSED, and the errors of the journal. */
  async commit(command: Command): Promise<void> {
    const refusal = await this.#propose(command)
    if (refusal !== undefined) throw loginError('SETTEE_LOGIN_REFUSED', refusal)
  }

  find(token: string): Session | undefined {
    const { sessions } = this.accounts
    const session =
      sessions.get(this.#idOf(token, '')) ?? sessions.get(this.#idOf(token, firstAdmin))
    return session !== undefined && session.expiresAt > this.ctx.clock.now() ? session : undefined
  }

  /**
   * Derives the session id from a token. For the first admin, the hash also covers the password, so
   * changing the password ends that admin's sessions.
   */
  #idOf(token: string, name: string): string {
    return createHmac('sha256', token)
      .update(name === firstAdmin ? this.#adminPassword.reveal() : '')
      .digest('base64url')
  }

  /**
   * @returns the local user, or undefined for the first admin, who has no user record.
   * @throws SETTEE_HTTP_UNAUTHORIZED, SETTEE_HTTP_TOO_MANY_ATTEMPTS, SETTEE_HTTP_UNAVAILABLE.
   */
  async checkPassword(name: string, password: string, address: string): Promise<User | undefined> {
    const isFirstAdmin = name === firstAdmin && !this.#adminPassword.isEmpty
    const user = this.accounts.users.get(name)
    // Guesses count against one password, so a reset ends a lockout on every node.
    const target = `${name} ${user?.passwordHash ?? ''}`
    const uncount = this.#throttle.attempt(
      target,
      address,
      this.ctx.clock.monotonic(),
      isFirstAdmin,
    )
    if (typeof uncount === 'number') {
      const minutes = Math.ceil(uncount / 60_000)
      throw bootError(
        'SETTEE_HTTP_TOO_MANY_ATTEMPTS',
        loginCatalog.format('login.throttled', { minutes }),
      )
    }
    const isCorrect = isFirstAdmin
      ? this.#adminPassword.matches(password)
      : await this.passwords.matches(password, user?.passwordHash).catch((error: unknown) => {
          if (isSetteeError(error)) uncount()
          throw error
        })
    if (isCorrect && (isFirstAdmin || user !== undefined)) {
      uncount()
      return user
    }
    // An unknown name is not logged, because it may be a password that was typed into the wrong
    // field.
    this.ctx.log.warn(
      `a wrong password for ${isFirstAdmin || user ? `"${name}"` : 'an unknown name'} came from ${address}`,
    )
    throw bootError('SETTEE_HTTP_UNAUTHORIZED', loginCatalog.format('login.wrongPassword'))
  }

  async logIn(
    { name, role }: Pick<Session, 'name' | 'role'>,
    address: string,
    premise: Premise = {},
  ): Promise<Grant> {
    const expiresAt = this.ctx.clock.now() + this.config['session-lifetime']
    const grant = await this.#openSession(
      { name, role, expiresAt, isPersonalToken: false },
      premise,
    )
    this.ctx.log.info(`user "${name}" has logged in as ${role} from ${address}`)
    return grant
  }

  /**
   * Creates a personal token. An identity provider does not report revoked roles, so the token of a
   * provider's user expires together with that user's login session.
   */
  async makeToken({ id, ...session }: Session): Promise<Grant> {
    if (session.isPersonalToken)
      throw bootError(
        'SETTEE_HTTP_FORBIDDEN',
        'a personal token cannot create another token; log in first',
      )
    const isLocal = this.accounts.users.has(session.name)
    const expiresAt = isLocal
      ? this.ctx.clock.now() + this.config['token-lifetime']
      : session.expiresAt
    const grant = await this.#openSession(
      { ...session, expiresAt, isPersonalToken: true },
      { sessionId: id },
    )
    // This is not recorded in the change log, because a viewer could then evict all other entries
    // by creating many tokens.
    this.ctx.log.info(`user "${session.name}" has created a personal token`)
    return grant
  }

  async changePassword(user: User, password: string): Promise<void> {
    const to = { passwordHash: await this.passwords.hash(password) }
    await this.commit({ kind: 'edit', name: user.name, to, premise: { user } })
    this.ctx.log.info(`user "${user.name}" has changed their password`)
  }

  async #openSession(sessionFields: Omit<Session, 'id'>, premise: Premise): Promise<Grant> {
    // The prefix lets secret scanners recognize a leaked token.
    const token = `settee_${randomText()}`
    const session = { ...sessionFields, id: this.#idOf(token, sessionFields.name) }
    await this.commit({ kind: 'open', session, at: this.ctx.clock.now(), premise })
    return { token, expiresAt: sessionFields.expiresAt }
  }
}

function readPassword(path: string): Secret {
  if (path === '') return new Secret('')
  let problem = `it needs at least ${minPasswordLength} characters`
  try {
    const password = readTextFile(path).trim()
    if (password.length >= minPasswordLength) return new Secret(password)
  } catch (error) {
    problem = messageOf(error)
  }
  throw loginError(
    'SETTEE_LOGIN_BAD_OPTION',
    `--login.admin-password-file has no usable password: ${problem}`,
  )
}
