/** `settee workflow bulk`, which sends one request for each page of its filter. */
import { randomUUID } from 'node:crypto'
import { cliError, print, printJson, usageError } from '@settee/boot/internal/cli'
import type { CommandContext, Fields } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import { workflowApi, workflowsPerRequest, type BulkResult } from '../api.ts'
import { countOutcomes } from '../bulk-outcomes.ts'
import { renderBulkItems } from './render.ts'

const omissionTexts = {
  'omitted.superseded': 'the id has a later run',
  'omitted.child': 'started by another workflow; either retry that one, or add --include-children',
  'omitted.refusal': 'ended by a refusal; to retry these too, add --include-refused',
}

export function splitIds({ ids, ...request }: Fields): Fields {
  return typeof ids === 'string' ? { ...request, ids: ids.split(',') } : request
}

export async function runBulk({ requests, client, isJson }: CommandContext): Promise<void> {
  // Otherwise ids would be read as further actions, and the first action would reach every workflow.
  if (requests.length > 1) throw usageError('give one action, and any ids with --ids ID,ID')
  // With one id for all pages, a workflow that appears on two pages gets the action once.
  const request: Record<string, unknown> = { signalId: randomUUID(), ...requests[0] }
  if (request['action'] === 'retry')
    request['limit'] = Math.min(Number(request['limit'] ?? Infinity), workflowsPerRequest)
  const items: BulkResult['items'][number][] = []
  do {
    const page = await client.call(workflowApi.methods.bulk, request)
    if (!isJson && page.items.length > 0) print(renderBulkItems(page.items))
    items.push(...page.items)
    request['before'] = page.next
  } while (request['before'] !== null)
  const { done, refused: refusedCount, omitted } = countOutcomes(items)
  const count = several(done, 'workflow')
  if (isJson) printJson({ items, next: null })
  else if (request['dryRun'] === true) print(`Selected ${count}. Nothing was changed.`)
  else print(`Requested ${String(request['action'])} for ${count}.`)
  if (!isJson)
    for (const one of omitted) print(`Omitted ${one.count}: ${omissionTexts[one.outcome]}.`)
  if (refusedCount > 0)
    throw cliError('SETTEE_CLI_REFUSED', `${refusedCount} of ${items.length} workflows refused it`)
}
