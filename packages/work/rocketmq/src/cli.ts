/** Adds `import-accounts`, `accounts` and `remove-account` to `settee mq`. */
import { booleanOption, changeOptions, connectionOptions } from '@settee/boot/internal/cli'
import { defineCommand, print, printJson, renderKeyChanges } from '@settee/boot/internal/cli'
import { usageError, type Command, type ModuleCli } from '@settee/boot/internal/cli'
import { printable } from '@settee/kit/internal'
import { cli as queueCli } from '@settee/mq/internal/cli'
import { accountsApi, type AccountChanges, type accountMethods } from './api.ts'
import { readPlainAcl } from './accounts/plain-acl.ts'
import { describeRights } from './accounts/rights.ts'

const accountCommands: NonNullable<ModuleCli<typeof accountMethods>['methods']> = {
  accounts: {
    render: ({ accounts, globalAddresses }) =>
      [
        ...accounts.map((one) => printable(`${one.accessKey}: ${describeRights(one)}`)),
        ...globalAddresses.map((address) => printable(`clients at ${address}: no checks`)),
      ].join('\n') || 'No accounts.',
  },
  importAccounts: false,
  removeAccount: { render: (result, { dryRun }) => renderChanges(result, dryRun === true) },
}

const importCommand: Command = defineCommand({
  words: 'mq import-accounts',
  arguments: 'FILE…',
  summary: "Import the accounts and rights of RocketMQ's plain_acl.yml.",
  options: {
    addresses: {
      type: 'string',
      default: '',
      summary:
        'What to do with whitelisted addresses: "trust" admits their clients without any check, and "ignore" leaves them out.',
    },
    replace: booleanOption('Remove the accounts and addresses that the files lack.'),
    'dry-run': booleanOption('Show the difference, but change nothing.'),
    ...changeOptions,
    ...connectionOptions,
  },
  async run({ positional, options, client, isJson }) {
    const { addresses, replace, 'dry-run': dryRun } = options
    if (positional.length === 0) throw usageError('name the files, such as conf/plain_acl.yml')
    if (!['', 'trust', 'ignore'].includes(addresses))
      throw usageError('--addresses must be trust or ignore')
    const { warnings, openStream, ...content } = readPlainAcl(positional)
    const request = { ...content, ...(addresses && { addresses }), replace, dryRun }
    if (openStream !== undefined && !dryRun) {
      const plan = await client.call(accountsApi.methods.importAccounts, {
        ...request,
        dryRun: true,
      })
      if (plan.changes.some(({ before }) => before !== null))
        throw usageError(
          `nothing was changed: ${openStream} would replace or remove accounts, and its YAML may be cut off; if it is complete, end it with the line "...", or import it from a file`,
        )
    }
    const response = await client.call(accountsApi.methods.importAccounts, request)
    const result = { ...response, warnings: [...warnings, ...response.warnings] }
    if (isJson) printJson(result)
    else print(renderChanges(result, dryRun === true))
  },
})

export const cli = {
  ...queueCli,
  methods: { ...queueCli.methods, ...accountCommands },
  commands: [...queueCli.commands!, importCommand],
} as ModuleCli

function renderChanges({ changes, warnings }: AccountChanges, isDryRun: boolean): string {
  const outcome =
    changes.length === 0 ? 'The accounts are up to date.' : 'The changes are in effect.'
  return [
    ...renderKeyChanges(changes),
    ...warnings.map((warning) => `Warning: ${printable(warning)}`),
    isDryRun ? 'Nothing was changed.' : outcome,
  ].join('\n')
}
