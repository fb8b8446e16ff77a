/** The imported accounts, in a journal stream of their own. */
import { JsonCommands, type AppContext, type Incident } from '@settee/boot/internal'
import { refuseUnknownKind, Secret, several } from '@settee/kit/internal'
import { mqError } from '@settee/mq/internal/protocol'
import { createAddressMatcher } from './addresses.ts'
import type { AccountView } from '../api.ts'
import { createRights, type Rights } from './rights.ts'

const kinds = { accounts: true }

/** @format */
export type StoredAccount = AccountView & { readonly encryptedSecret: string }

/** Each record, and the snapshot, is the whole table. @format */
export interface AccountTable {
  readonly kind: 'accounts'
  readonly version: number
  /** Whether a listener without a secret asks for keys. Removing the last account keeps this. */
  readonly isEnforced: boolean
  readonly accounts: readonly StoredAccount[]
  readonly globalAddresses: readonly string[]
}

export interface Account {
  readonly stored: StoredAccount
  /** Undefined if this node cannot decrypt it. */
  readonly secret: Secret | undefined
  /** Whether the secret is encrypted with a former key. */
  readonly isStale: boolean
  readonly may: Rights
  readonly hasAddress: (ip: string) => boolean
}

/** What the module `config` offers. */
interface Vault {
  encrypt(secretId: string, text: string): Promise<string>
  decrypt(secretId: string, ciphertext: string): { text: string; isStale: boolean } | undefined
}

/** Returns the accounts of this process, which must have the module `mq`. */
export function accountsOf({ modules }: Pick<AppContext, 'modules'>): AccountStore {
  const { instance } = modules.find(
    (one) => one.module.name === 'mq' && 'accounts' in one.instance,
  )!
  return (instance as { accounts: AccountStore }).accounts
}

export class AccountStore extends JsonCommands<AccountTable> {
  table: AccountTable = {
    kind: 'accounts',
    version: 0,
    isEnforced: false,
    accounts: [],
    globalAddresses: [],
  }
  isGlobalAddress: (ip: string) => boolean = createAddressMatcher([])
  readonly #ctx: AppContext
  readonly #propose: (table: AccountTable, reserve: boolean) => Promise<boolean>
  #byKey: ReadonlyMap<string, Account> | undefined
  #unreadable: { count: number; since: number } | undefined

  constructor(ctx: AppContext) {
    super()
    this.#ctx = ctx
    const replica = ctx.replicate<AccountTable, boolean>(this, { stream: 'mq-accounts' })
    this.#propose = (table, reserve) => replica.proposeAsync(table, { reserve })
  }

  find(accessKey: string): Account | undefined {
    return (this.#byKey ??= this.#open()).get(accessKey)
  }

  /** Reports the secret keys that this node cannot decrypt. */
  incidents(): readonly Omit<Incident, 'module'>[] {
    this.#byKey ??= this.#open()
    if (this.#unreadable === undefined) return []
    const { count, since } = this.#unreadable
    const message = `${several(count, 'RocketMQ account')} cannot be decrypted; start with the original --config.key, or run settee mq import-accounts again`
    const values = { count: String(count) }
    return [{ id: 'mq:accountKeys', kind: 'accountKeys', values, message, page: '/topics', since }]
  }

  encrypt(accessKey: string, secretKey: string): Promise<string> {
    const vault = this.#findVault()
    if (vault !== undefined) return vault.encrypt(secretIdOf(accessKey), secretKey)
    throw mqError('SETTEE_MQ_UNSUPPORTED', 'accounts need the module "config" for their secrets')
  }

  /**
   * @param table has the version from which it was made.
   * @param isUrgent lets it use the journal's reserved space on a full disk.
   */
  async save(table: AccountTable, isUrgent: boolean): Promise<void> {
    if (await this.#propose({ ...table, version: table.version + 1 }, isUrgent)) return
    throw mqError('SETTEE_MQ_BUSY', 'the accounts were changed at the same time; try again')
  }

  apply(table: AccountTable): boolean {
    refuseUnknownKind('a record of the accounts', table.kind, kinds)
    const isNext = table.version > this.table.version
    if (isNext) this.#set(table)
    return isNext
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.table))
  }

  restore(bytes: Uint8Array): void {
    const table = JSON.parse(Buffer.from(bytes).toString()) as AccountTable
    refuseUnknownKind('the snapshot of the accounts', table.kind, kinds)
    this.#set(table)
  }

  #set(table: AccountTable): void {
    this.table = table
    this.isGlobalAddress = createAddressMatcher(table.globalAddresses)
    this.#byKey = undefined
  }

  #open(): ReadonlyMap<string, Account> {
    const accounts = this.table.accounts.map((stored): Account => ({
      stored,
      ...this.#decrypt(stored),
      may: createRights(stored),
      hasAddress: createAddressMatcher([stored.address]),
    }))
    const count = accounts.filter(({ secret }) => secret === undefined).length
    this.#unreadable = count === 0 ? undefined : { count, since: this.#ctx.clock.now() }
    return new Map(accounts.map((account) => [account.stored.accessKey, account]))
  }

  #decrypt({ accessKey, encryptedSecret }: StoredAccount): Pick<Account, 'secret' | 'isStale'> {
    try {
      const plain = this.#findVault()?.decrypt(secretIdOf(accessKey), encryptedSecret)
      if (plain !== undefined) return { secret: new Secret(plain.text), isStale: plain.isStale }
    } catch (error) {
      // A damaged key file must not stop the clients that have no account.
      this.#ctx.log.warn(error)
    }
    return { secret: undefined, isStale: true }
  }

  #findVault(): Vault | undefined {
    // What a module shares is listed under the same name.
    const config = this.#ctx.modules.find(
      (one) => one.module.name === 'config' && 'vault' in one.instance,
    )
    return (config?.instance as { vault?: Vault } | undefined)?.vault
  }
}

/** @format */
function secretIdOf(accessKey: string): string {
  return `mq-account ${accessKey}`
}
