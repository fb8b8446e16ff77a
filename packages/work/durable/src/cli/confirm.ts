/** Shows what a bulk action has selected, before anything is changed. */
import { booleanOption, cliError, quoteArgument, readInputLine } from '@settee/boot/internal/cli'
import type { CommandContext } from '@settee/boot/internal/cli'
import { printable } from '@settee/kit/internal'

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
  process.stderr.write(`${printable(`About to ${subject}: ${sample.join(' ')}${rest}`)}\n`)
  if (options['yes'] === true || !process.stdin.isTTY || !process.stderr.isTTY) return
  process.stderr.write('Continue? [y/N] ')
  if (!/^y(es)?$/i.test((await readInputLine())?.trim() ?? ''))
    throw cliError('SETTEE_CLI_REFUSED', 'nothing was changed; add --yes to skip the question')
}
