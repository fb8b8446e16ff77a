/** The admin API of the accounts that were imported from RocketMQ. No response has a secret key. */
import { requestFields, withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { hash32 } from '@settee/kit/internal'
import { defineContract, method, type Contract } from '@settee/kit/internal/contract'
import { mqApi as queueApi } from '@settee/mq/internal/api'
import * as v from 'valibot'

const { text, flag, dryRun } = requestFields
const texts = v.array(v.string())
const permission = v.picklist(['DENY', 'PUB', 'SUB', 'PUB|SUB'])
const permissions = v.array(v.strictObject({ name: v.string(), permission }))

export const accessKeyPattern: RegExp = /^[^\s\p{C}]{1,128}$/u

const AccountView = v.object({
  accessKey: v.pipe(v.string(), v.maxLength(256)),
  isAdmin: v.boolean(),
  defaultTopic: permission,
  defaultGroup: permission,
  topics: permissions,
  groups: permissions,
  /** RocketMQ's `whiteRemoteAddress`; empty if there is none. */
  address: v.string(),
})
export type AccountView = ShownBy<typeof AccountView>
export type AccountPermission = AccountView['defaultTopic']
export type WrittenAccount = AccountView & { readonly secretKey: string }

const AccountChanges = v.object({
  changes: v.array(
    v.object({ key: v.string(), before: v.nullable(v.string()), after: v.nullable(v.string()) }),
  ),
  warnings: texts,
})
export type AccountChanges = ShownBy<typeof AccountChanges>

export const accountMethods = {
  accounts: method({
    http: 'GET /accounts',
    role: 'operator',
    summary: 'List the imported RocketMQ accounts and their rights.',
    request: v.object({}),
    response: v.object({ accounts: v.array(AccountView), globalAddresses: texts }),
  }),
  importAccounts: method({
    http: 'POST /accounts/import',
    role: 'admin',
    summary: 'Add or update the accounts of RocketMQ clients.',
    maxBodyBytes: 2 ** 22,
    request: v.object({
      accounts: v.array(
        v.strictObject({
          ...AccountView.entries,
          // The default messages would quote the value.
          secretKey: v.pipe(v.string('must be text'), v.nonEmpty('must not be empty')),
        }),
      ),
      globalAddresses: v.optional(texts, []),
      addresses: v.optional(v.picklist(['trust', 'ignore'])),
      replace: flag('Remove the accounts and addresses that are not given.'),
      dryRun,
    }),
    response: AccountChanges,
  }),
  removeAccount: method({
    http: 'POST /accounts/remove',
    role: 'admin',
    summary: 'Remove an imported RocketMQ account.',
    request: v.object({ account: text('Access key of the account.'), dryRun }),
    response: AccountChanges,
  }),
}

export const accountsApi: Contract<typeof accountMethods> = withPreconditions(
  defineContract('settee.Mq', accountMethods),
  {
    importAccounts: { read: 'accounts', select: (table) => hash32(JSON.stringify(table), 0) },
    removeAccount: {
      read: 'accounts',
      select: ({ accounts }, { account }) =>
        accounts.find(({ accessKey }) => accessKey === account),
    },
  },
)

/** The API under `/mq`: that of the queue, and the accounts. */
export const mqApi: Contract = defineContract('settee.Mq', {
  ...queueApi.methods,
  ...accountsApi.methods,
})
