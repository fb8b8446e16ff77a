/** A real `Access` for tests in one process, without a control plane. */
import { defineModule, type Module } from '@settee/boot/internal'
import { systemClock, type Access, type Caller, type Clock } from '@settee/kit/internal'
import { emptyPolicy, type Policy, type PublicToken } from '../../src/core/policy.ts'
import { findProblems, type RuleFile } from '../../src/core/rule-file.ts'
import { TrafficTable, type TrafficRow } from '../../src/core/traffic.ts'
import { accessError } from '../../src/errors.ts'
import { PolicyAccess } from '../../src/policy-access.ts'
import { describeToken, generateToken, hashToken } from '../../src/tokens.ts'

export interface TestToken {
  readonly token: string
  readonly id: string
  readonly caller: Caller
  /** The `Access` of a process that has this token. */
  readonly access: Access
}

/**
 * Rules, tokens and revocations. Each change applies at once to every `Access` of this object.
 *
 * ```ts
 * const site = new TestAccess({ topics: { orders: { send: ['order'] } } })
 * const { token, id } = site.createToken('order')
 * await createApp({ name: 'server' }).use(site.module).use(mq).start()
 * site.revoke(id)
 * ```
 */
export class TestAccess {
  /** The `Access` of a process without its own token. It knows all tokens. */
  readonly access: Access
  /** Provides `ctx.access`. Its proofs are those of the application's `--token`. */
  readonly module: Module = defineModule({
    name: 'test-access',
    summary: 'Provides access rules for a test.',
    create: ({ token, admission }) => {
      const access = this.#createAccess(token.reveal())
      admission.followRevocations(access)
      return { access }
    },
  })
  readonly #instances: PolicyAccess[] = []
  readonly #idsByHash = new Map<string, string>()
  readonly #traffic = new TrafficTable(0, 20_000)
  readonly #clock: Clock
  #policy = emptyPolicy

  /** @param rules the content of the file `test`. */
  constructor(rules?: RuleFile, clock: Clock = systemClock) {
    this.#clock = clock
    this.access = this.#createAccess('')
    if (rules !== undefined) this.setRules(rules)
  }

  /** Creates or replaces one rule file. @throws SETTEE_ACCESS_BAD_RULES. */
  setRules(rules: RuleFile, name = 'test'): void {
    const problems = findProblems(rules)
    if (problems.length > 0) throw accessError('SETTEE_ACCESS_BAD_RULES', problems.join('; '))
    const others = this.#policy.rules.files.filter((file) => file.name !== name)
    this.#update({
      rules: { ...this.#policy.rules, files: [...others, { name, rules, format: 2 }] },
    })
  }

  createToken(service: string): TestToken {
    const token = generateToken()
    const key: PublicToken = { ...describeToken(token), service }
    const { credentials } = this.#policy
    this.#idsByHash.set(hashToken(token), key.id)
    this.#update({ credentials: { ...credentials, keys: [...credentials.keys, key] } })
    const caller = this.access.callerOfToken(token)!
    return { token, id: key.id, caller, access: this.#createAccess(token) }
  }

  /** @param credential the id of a token, or the fingerprint of a certificate. */
  revoke(credential: string): void {
    const { stamp, keys, revoked } = this.#policy.credentials
    const validKeys = keys.filter(({ id }) => id !== credential)
    this.#update({ credentials: { stamp, keys: validKeys, revoked: [...revoked, credential] } })
  }

  /** The attempts that have been checked so far. */
  traffic(): readonly TrafficRow[] {
    for (const { permissions } of this.#instances)
      this.#traffic.add(permissions.collect(), '', systemClock.now())
    return this.#traffic.rows
  }

  #update(parts: Partial<Policy>): void {
    this.#policy = { ...this.#policy, ...parts }
    for (const instance of this.#instances) instance.setPolicy(this.#policy)
  }

  #createAccess(token: string): PolicyAccess {
    const access = new PolicyAccess({
      clock: this.#clock,
      token,
      idOfTokenHash: (tokenHash) => this.#idsByHash.get(tokenHash),
      onError(error) {
        throw error
      },
    })
    access.setPolicy(this.#policy)
    this.#instances.push(access)
    return access
  }
}
