/** Admits RocketMQ clients by account or address, for both protocols. A grant follows later imports. */
import { SetteeError, type Caller, type Secret } from '@settee/kit/internal'
import type { Grant } from '@settee/mq/internal/broker'
import type { Account, AccountStore } from './account-store.ts'

export interface AccountGrant extends Grant {
  readonly caller: Caller
}

const verbs = { send: 'send to topic', consume: 'consume topic', consumeGroup: 'use group' }
const grants = new WeakMap<Account, AccountGrant>()

/** Returns the same object until the accounts change. */
export function admitAccount(
  store: AccountStore,
  accessKey: string,
  isSignedWith: (secret: Secret) => boolean,
): AccountGrant | undefined {
  const account = store.find(accessKey)
  if (account?.secret === undefined || !isSignedWith(account.secret)) return undefined
  if (!grants.has(account)) grants.set(account, createGrant(store, account))
  return grants.get(account)
}

function createGrant(store: AccountStore, { stored }: Account): AccountGrant {
  const { accessKey, encryptedSecret } = stored
  // The prefix keeps it from getting a service's rights. In access rules, @ and * have a meaning.
  const name = `account:${accessKey.replaceAll(/[%@*]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`)}`
  return {
    caller: { name, verifiedBy: 'token', credential: name },
    check(action, resource) {
      const current = store.find(accessKey)
      if (current?.stored.encryptedSecret !== encryptedSecret)
        return denial(`the account "${accessKey}" was removed, or has new keys`)
      if (current.may(action, resource)) return undefined
      return denial(
        `the account "${accessKey}" may not ${verbs[action]} "${resource}"; see settee mq accounts`,
      )
    },
  }
}

/**
 * Admits a client that needs no signature.
 * @param isOpen whether the listener has no credentials of its own.
 */
export function admitAddress(
  store: AccountStore,
  ip: string,
  accessKey: string,
  isOpen: boolean,
): Grant | undefined {
  const isAdmitted = (): boolean =>
    (isOpen && !store.table.isEnforced) ||
    store.isGlobalAddress(ip) ||
    store.find(accessKey)?.hasAddress(ip) === true
  if (!isAdmitted()) return undefined
  let { version } = store.table
  return {
    check() {
      if (version !== store.table.version && !isAdmitted())
        return denial('the client now needs an account; see settee mq accounts')
      version = store.table.version
      return undefined
    },
  }
}

function denial(message: string): SetteeError {
  return new SetteeError('SETTEE_ACCESS_DENIED', false, message)
}
