/** Lets the `settee tx` commands accept the values that the list and the console show. */
import {
  cliError,
  formatLabel,
  type ApiClient,
  type CommandContext,
  type Fields,
} from '@settee/boot/internal/cli'
import { TransactionState, txApi } from '../api.ts'
import { stateLabels } from '../labels.ts'

/** Replaces the label of a state, such as `rolled back` or `rolled-back`, by its value in the API. */
export function readStateLabel(request: Fields): Fields {
  const label = String(request['state']).toLowerCase().replaceAll('-', ' ')
  const state = TransactionState.options.find(
    (one) => formatLabel(stateLabels, 'state', one) === label,
  )
  return state === undefined ? request : { ...request, state }
}

/** The transaction id. The commands accept it in place of the xid, which is twice as wide. */
export function shortenXid(xid: string): string {
  return xid.slice(xid.lastIndexOf(':') + 1)
}

/** Runs a command whose XID argument may be the bare transaction id. */
export async function runWithXids(
  { requests, client }: CommandContext,
  runDefault: (requests: readonly Fields[]) => Promise<void>,
): Promise<void> {
  const resolved: Fields[] = []
  for (const request of requests) {
    resolved.push({ ...request, xid: await resolveXid(client, String(request['xid'])) })
  }
  await runDefault(resolved)
}

async function resolveXid(client: ApiClient, given: string): Promise<string> {
  if (!/^\d{1,20}$/.test(given)) return given
  const suffix = `:${given}`
  const { items } = await client.call(txApi.methods.transactions, { text: suffix, limit: 200 })
  const xids = items.map(({ xid }) => xid).filter((xid) => xid.endsWith(suffix))
  if (xids.length === 1) return xids[0]!
  throw cliError(
    'SETTEE_CLI_REFUSED',
    xids.length === 0
      ? `there is no transaction ${given}; give an id from settee tx list, or the full xid (host:port:id)`
      : `several transactions have the id ${given}; give the full xid: ${xids.join(', ')}`,
  )
}
