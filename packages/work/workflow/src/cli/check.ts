/** `settee workflow check`. */
import { connectionOptions, defineCommand, print, printJson } from '@settee/boot/internal/cli'
import { quoteName, usageError, type Command } from '@settee/boot/internal/cli'
import { exitAfterOutput } from '@settee/durable/internal/cli'
import { oneLine, several } from '@settee/kit/internal'
import type { Checked } from './check-files.ts'

export const checkCommand: Command = defineCommand({
  words: 'workflow check',
  arguments: 'FILE…',
  summary: 'Replay the open workflows against the code that these files export. No step runs.',
  details: `Run it before a deployment. It exits with 1 if a workflow does not fit the code,
and with 2 if something could not be checked, such as open workflows of a
version that the files do not export.`,
  options: connectionOptions,
  async run({ positional: files, client, isJson }) {
    if (files.length === 0) throw usageError('usage: settee workflow check FILE…')
    const result = await (await import('./check-files.ts')).checkFiles(files, client)
    if (isJson) printJson(result)
    else print(render(result))
    await exitAfterOutput(result.misfits.length > 0 ? 1 : result.unchecked.length > 0 ? 2 : 0)
  },
})

function render({ workflows, misfits, unchecked }: Checked): string {
  const count = workflows.reduce((sum, one) => sum + one.checkedCount, 0)
  const names = workflows.map(({ workflow, version }) => `${workflow}@${version}`).join(', ')
  return [
    ...misfits.map(({ workflow, version, id, key, message }) =>
      oneLine(`${workflow}@${version} ${quoteName(id)}${key && ` at ${key}`}: ${message}`),
    ),
    ...unchecked.map((message) => oneLine(`not checked: ${message}`)),
    `Checked ${several(count, 'open workflow')}${names && ` of ${names}`}: ${several(misfits.length, 'misfit')}.`,
  ].join('\n')
}
