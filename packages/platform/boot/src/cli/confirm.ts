/** Shows what a bulk action has selected, before anything is changed. */
import { printable } from '@settee/kit/internal'
import type { ApiClient, CommandContext, Fields, MethodCommand } from './contract.ts'
import { cliError } from './errors.ts'
import { quoteArgument } from './format.ts'
import { readInputLine } from './input.ts'
import { booleanOption } from './options.ts'

const sampleSize = 10

export const confirmOptions = { yes: booleanOption('Do not ask for confirmation in a terminal.') }

/**
 * Writes to standard error, so that scripts can parse the result. Only a terminal is asked.
 * @param subject such as `retry 3 workflows`.
 */
export async function confirmSelection(
  { options }: CommandContext,
  subject: string,
  ids: readonly string[],
  count = ids.length,
): Promise<void> {
  if (count === 0) return
  const sample = ids.slice(0, sampleSize).map((id) => quoteArgument(id))
  const rest = count > sample.length ? ` (+${count - sample.length})` : ''
  process.stderr.write(
    `${printable(`About to ${subject}${sample.length > 0 ? `: ${sample.join(' ')}${rest}` : ''}`)}\n`,
  )
  if (options['yes'] === true || !process.stdin.isTTY || !process.stderr.isTTY) return
  process.stderr.write('Continue? [y/N] ')
  if (!/^y(es)?$/i.test((await readInputLine())?.trim() ?? ''))
    throw cliError('SETTEE_CLI_REFUSED', 'nothing was changed; add --yes to skip the question')
}

/** What one request of a bulk action would change now. */
export interface Selection {
  /** Such as `discard 3 dead letters`. */
  readonly subject: string
  readonly count: number
  readonly sample: readonly string[]
  /** The fields that keep the request from changing more than this. */
  readonly bounds: Fields
}

/**
 * Makes a command show the selection of each request, and act on no more than that.
 * @param select returns undefined for a request that names its items.
 */
export function confirmBulkAction(
  select: (request: Fields, client: ApiClient) => Promise<Selection | undefined>,
): Pick<MethodCommand, 'options' | 'run'> {
  return {
    options: confirmOptions,
    async run(context, runDefault) {
      const requests: Fields[] = []
      for (const request of context.requests) {
        const selection = request['dryRun'] ? undefined : await select(request, context.client)
        if (selection)
          await confirmSelection(context, selection.subject, selection.sample, selection.count)
        requests.push({ ...selection?.bounds, ...request })
      }
      await runDefault(requests)
    },
  }
}
