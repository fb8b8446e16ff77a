/** The commands of the command line as data, and a way to run one in-process. */
import '@settee/kit/internal/node-version'
import type { ConfigSchema } from '@settee/kit/internal'
import { loadAllCommands } from './cli/discovery.ts'

export { runCli } from './cli.ts'

export interface CommandInfo {
  /** Such as `tx show`. */
  readonly words: string
  /** The words and the arguments, such as `tx show XID`. */
  readonly usage: string
  readonly summary: string
  /** Further paragraphs of the help, as preformatted text; may be empty. */
  readonly details: string
  /** By flag name without the dashes. The default of `by` is the name of the current user. */
  readonly options: ConfigSchema
}

/** Lists all commands: first the general ones, then those of each module. */
export async function listCommands(): Promise<readonly CommandInfo[]> {
  const commands = await loadAllCommands()
  return Promise.all(
    commands.map(async ({ words, usage, summary, loadDetails, loadOptions }) => ({
      words,
      usage,
      summary,
      details: await loadDetails(),
      options: await loadOptions(),
    })),
  )
}
