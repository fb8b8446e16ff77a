/** `settee workflow bulk`. It selects the workflows with a dry run, and then acts on exactly those. */
import { confirmSelection } from '@settee/boot/internal/cli'
import { randomUUID } from 'node:crypto'
import { cliError, print, printJson, usageError } from '@settee/boot/internal/cli'
import type { CommandContext, Fields } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import { workflowApi, workflowFilterNames, workflowsPerRequest, type BulkResult } from '../api.ts'
import { countOutcomes, isApplied, listSelected } from '../bulk-outcomes.ts'
import { renderBulkItems } from './render.ts'

type Item = BulkResult['items'][number]

const omissionTexts = {
  'omitted.dismissed': 'dismissed by an operator; to retry these too, add --include-dismissed',
  'omitted.superseded': 'the id has a later run',
  'omitted.child': 'started by another workflow; either retry that one, or add --include-children',
  'omitted.refusal': 'ended by a refusal; to retry these too, add --include-refused',
}

export function splitIds({ ids, ...request }: Fields): Fields {
  return typeof ids === 'string' ? { ...request, ids: ids.split(',') } : request
}

export async function runBulk(context: CommandContext): Promise<void> {
  const { requests, isJson } = context
  // Otherwise ids would be read as further actions, and the first action would reach every workflow.
  if (requests.length > 1) throw usageError('give one action, and any ids with --ids ID,ID')
  const request: Record<string, unknown> = { signalId: randomUUID(), ...requests[0] }
  const { action, dryRun } = request
  if (action === 'retry') request['limit'] = Math.min(Number(request['limit']), workflowsPerRequest)
  if (action === 'terminate' && dryRun !== true && request['withoutCleanUp'] !== true)
    throw usageError(
      'terminating runs no clean-up and no compensation; to confirm that, add --without-clean-up',
    )
  const preview = await select(context, request)
  const items = dryRun === true ? preview : await apply(context, request, preview)
  const { done, refused: refusedCount, omitted } = countOutcomes(items)
  const count = several(done, 'workflow')
  if (isJson) printJson({ items, next: null })
  else {
    const rest = dryRun === true ? items : preview.filter((one) => !isApplied(one))
    if (rest.length > 0) print(renderBulkItems(rest))
    if (dryRun === true) print(`Selected ${count}. Nothing was changed.`)
    else print(`Requested ${String(action)} for ${count}.`)
    for (const one of omitted) print(`Omitted ${one.count}: ${omissionTexts[one.outcome]}.`)
  }
  if (refusedCount > 0)
    throw cliError('SETTEE_CLI_REFUSED', `${refusedCount} of ${items.length} workflows refused it`)
}

async function select({ client }: CommandContext, request: Fields): Promise<Item[]> {
  const items: Item[] = []
  for (let { before } = request; before !== null;) {
    const page = await client.call(workflowApi.methods.bulk, { ...request, before, dryRun: true })
    items.push(...page.items)
    before = page.next
  }
  return items
}

/** Returns the outcomes of the selected workflows, followed by the others of the preview. */
async function apply(
  context: CommandContext,
  request: Fields,
  preview: readonly Item[],
): Promise<Item[]> {
  const paths = listSelected(preview)
  const subject = `${String(request['action'])} ${several(paths.length, 'workflow')}`
  const sample = preview.filter(isApplied).map(({ id }) => id)
  await confirmSelection(context, subject, sample, paths.length)
  const options = Object.entries(request).filter(([name]) => !workflowFilterNames.includes(name))
  const [items, limit] = [[] as Item[], Number(request['limit'])]
  for (let i = 0; i < paths.length; i += limit) {
    const fields = { ...Object.fromEntries(options), workflow: '', ids: paths.slice(i, i + limit) }
    const page = await context.client.call(workflowApi.methods.bulk, fields)
    if (!context.isJson) print(renderBulkItems(page.items))
    items.push(...page.items)
  }
  return [...items, ...preview.filter((one) => !isApplied(one))]
}
