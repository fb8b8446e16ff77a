/** Lists, imports and removes accounts. */
import type { ApiCall, ApiHandlers, AppContext } from '@settee/boot/internal'
import { isServiceToken } from '@settee/kit/internal'
import type { Broker } from '@settee/mq/internal/broker'
import { badOption, mqError } from '@settee/mq/internal/protocol'
import type { AccountStore, AccountTable, StoredAccount } from './account-store.ts'
import { parseAddressPattern } from './addresses.ts'
import { accessKeyPattern, type accountMethods } from '../api.ts'
import type { AccountChanges, WrittenAccount } from '../api.ts'
import { describeRights } from './rights.ts'
import { describeEffects } from './warnings.ts'

type Handlers = ApiHandlers<typeof accountMethods>
type ImportRequest = Parameters<Handlers['importAccounts']>[0]

const maxTableBytes = 2 ** 21
/** The change log keeps this many characters of the rights before and after a change. */
const maxLoggedLength = 8000

export function createAccountHandlers(
  ctx: AppContext,
  store: AccountStore,
  broker: Broker,
): Handlers {
  async function commit(before: AccountTable, after: AccountTable, call: ApiCall | undefined) {
    const changes = compare(before, after)
    call?.describe({ message: 'left the RocketMQ accounts as they were' })
    if (call === undefined || JSON.stringify(before) === JSON.stringify(after)) return changes
    await store.save(after, after.accounts.length < before.accounts.length)
    // Waiting consumers ask again, with their new rights.
    broker.endReceives()
    const list = (side: 'before' | 'after'): string => {
      const text = changes
        .flatMap((one) => (one[side] ? `${one.key}: ${one[side]}` : []))
        .join('\n')
      return text.length > maxLoggedLength ? `${text.slice(0, maxLoggedLength)}…` : text
    }
    const message = `changed the RocketMQ accounts, of which there are now ${after.accounts.length}`
    call.describe({ message, before: list('before'), after: list('after') })
    return changes
  }
  return {
    accounts: () => ({
      accounts: store.table.accounts.map(({ encryptedSecret: _secret, ...view }) => view),
      globalAddresses: store.table.globalAddresses,
    }),
    async importAccounts(request, call) {
      const before = store.table
      checkKeys(request)
      const warnings = checkAddresses(request)
      const after = await merge(store, request)
      warnings.push(...describeEffects(ctx, request, before, after))
      return { changes: await commit(before, after, request.dryRun ? undefined : call), warnings }
    },
    async removeAccount({ account, dryRun }, call) {
      const before = store.table
      if (store.find(account) === undefined)
        throw mqError('SETTEE_MQ_NOT_FOUND', `there is no account ${JSON.stringify(account)}`)
      const accounts = before.accounts.filter(({ accessKey }) => accessKey !== account)
      const changes = await commit(before, { ...before, accounts }, dryRun ? undefined : call)
      const trusted = before.globalAddresses.join(', ')
      return { changes, warnings: trusted ? [`clients at ${trusted} still need no account`] : [] }
    },
  }
}

function checkKeys({ accounts, globalAddresses, replace }: ImportRequest): void {
  if (accounts.length + globalAddresses.length === 0 && !replace)
    throw badOption('there are no accounts to import; to remove all accounts, add --replace')
  const keys = new Set<string>()
  for (const [index, { accessKey }] of accounts.entries()) {
    if (!accessKeyPattern.test(accessKey) || isServiceToken(accessKey) || keys.has(accessKey))
      throw badOption(`the access key of account ${index + 1} is invalid, repeated or a token`)
    keys.add(accessKey)
  }
}

/** Returns a warning for each address. Throws unless the operator has decided about them. */
function checkAddresses({ accounts, globalAddresses, addresses, dryRun }: ImportRequest): string[] {
  const clients = [
    ...globalAddresses.map((address) => ({ address, accessKey: '' })),
    ...accounts.filter(({ address }) => address !== ''),
  ].map(({ address, accessKey }) => {
    const ranges = parseAddressPattern(address)
    if (!ranges?.length) throw badOption(`${JSON.stringify(address)} is not an address pattern`)
    const where = ranges.map((range) => [...new Set(range)].join(' to ')).join(', ')
    return `clients at ${where}${accessKey && ` that name "${accessKey}"`}`
  })
  if (addresses === 'ignore')
    return clients.map((one) => `${one} need valid keys, and have only their account's rights`)
  if (addresses === 'trust' || clients.length === 0) {
    return clients.map(
      (one) => `${one} may use all topics and groups without a secret key, but are not operators`,
    )
  }
  const message = `RocketMQ checks neither the signature nor the rights of ${clients.join('; ')}. Keep that with --addresses trust, or check these clients like all others with --addresses ignore`
  if (dryRun) return [message]
  throw badOption(message, 'addresses')
}

async function merge(store: AccountStore, request: ImportRequest): Promise<AccountTable> {
  const { table } = store
  const isTrusted = request.addresses === 'trust'
  const toStored = async ({ secretKey, ...view }: WrittenAccount): Promise<StoredAccount> => {
    const old = store.find(view.accessKey)
    const encryptedSecret =
      old?.secret?.matches(secretKey) && !old.isStale
        ? old.stored.encryptedSecret
        : await store.encrypt(view.accessKey, secretKey)
    return { ...view, address: isTrusted ? view.address : '', encryptedSecret }
  }
  const byKey = new Map(request.replace ? [] : table.accounts.map((one) => [one.accessKey, one]))
  for (const account of request.accounts) byKey.set(account.accessKey, await toStored(account))
  const kept = new Set(request.replace ? [] : table.globalAddresses)
  const given = new Set(request.globalAddresses)
  const merged = {
    ...table,
    isEnforced: byKey.size + given.size > 0,
    accounts: [...byKey.values()],
    globalAddresses: [...(isTrusted ? kept.union(given) : kept.difference(given))],
  }
  if (Buffer.byteLength(JSON.stringify(merged)) <= maxTableBytes) return merged
  throw badOption(`all accounts together may have at most ${maxTableBytes} bytes as JSON`)
}

function compare(before: AccountTable, after: AccountTable): AccountChanges['changes'] {
  const secrets = new Map(before.accounts.map((one) => [one.accessKey, one.encryptedSecret]))
  const describe = ({ accounts, globalAddresses }: AccountTable) => {
    const lines = new Map<string, string>()
    for (const address of globalAddresses) lines.set(`clients at ${address}`, 'no checks')
    for (const one of accounts) {
      const isSame = (secrets.get(one.accessKey) ?? one.encryptedSecret) === one.encryptedSecret
      lines.set(one.accessKey, describeRights(one) + (isSame ? '' : '; secret key stored anew'))
    }
    return lines
  }
  const [old, current] = [describe(before), describe(after)]
  return [...new Set([...old.keys(), ...current.keys()])]
    .map((key) => ({ key, before: old.get(key) ?? null, after: current.get(key) ?? null }))
    .filter((change) => change.before !== change.after)
}
