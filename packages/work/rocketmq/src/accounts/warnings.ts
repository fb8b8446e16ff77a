/** Explains how an import affects other callers, and how the server's settings affect the accounts. */
import type { AppContext } from '@settee/boot/internal'
import type { Secret } from '@settee/kit/internal'
import type { AccountTable } from './account-store.ts'
import type { WrittenAccount } from '../api.ts'

interface Imported {
  readonly accounts: readonly WrittenAccount[]
  readonly globalAddresses: readonly string[]
}

export function* describeEffects(
  ctx: AppContext,
  { accounts, globalAddresses }: Imported,
  before: AccountTable,
  after: AccountTable,
): Generator<string> {
  const settings = ctx.settings.values as Readonly<Record<string, unknown>>
  const keys = new Set(accounts.map(({ accessKey }) => accessKey))
  const kept = [
    ...after.accounts.map(({ accessKey }) => accessKey).filter((key) => !keys.has(key)),
    ...after.globalAddresses.filter((address) => !globalAddresses.includes(address)),
  ]
  if (kept.length > 0) yield `kept from earlier imports: ${kept.join(', ')}; --replace removes them`
  const listeners = ['remoting', 'rocketmq'].filter((name) => settings[`${name}.enabled`])
  if (listeners.length === 0)
    yield 'accounts have no effect without --remoting.enabled or --rocketmq.enabled'
  for (const name of listeners) {
    const secrets = [settings[`${name}.secret`] as Secret, ctx.token].filter((one) => !one.isEmpty)
    if (settings[`${name}.trusted-networks`])
      yield `accounts do not limit the clients in --${name}.trusted-networks`
    else if (secrets.length === 0 && before.isEnforced !== after.isEnforced)
      yield `the listener "${name}" has no secret, and after this import it ${after.isEnforced ? 'refuses clients without an account' : 'accepts every client again'}`
    for (const { accessKey, secretKey } of accounts) {
      if (secrets.some((secret) => secret.matches(secretKey)))
        yield `"${accessKey}" has --${name}.secret or --token as its secret key, so its clients can exceed its rights; change that setting`
    }
  }
  if (accounts.length === 0) return
  if (ctx.token.isEmpty) yield 'without --token, TypeScript clients still need no credentials'
  if ((['send', 'consume', 'consumeGroup'] as const).some((one) => ctx.access.isEnforced?.(one)))
    yield `the access rules for topics and groups also apply; there an account is "account:KEY", which '*' matches and "anonymous" does not`
}
