/** Checks a command line of the manual against the commands and flags that Settee has. */
import { listCommands, type CommandInfo } from '../../../packages/product/settee/src/commands.ts'

let loading: Promise<readonly CommandInfo[]> | undefined

/**
 * @param line the text after `settee`.
 * @throws if the command or one of its flags does not exist.
 */
export async function checkCommandLine(line: string): Promise<void> {
  const commands = await (loading ??= listCommands())
  const tokens = line
    .replaceAll(/'[^']*'|"[^"]*"/g, 'VALUE')
    .trim()
    .split(/\s+/)
  const flags = tokens.flatMap((token) => /^--([^=]+)/.exec(token)?.[1] ?? [])
  const command = [tokens.slice(0, 2).join(' '), tokens[0]]
    .map((words) => commands.find((one) => one.words === words))
    .find((found) => found !== undefined)
  if (command === undefined) {
    // `settee --help`, `settee --version` and `settee NOUN --help`.
    const isNoun = commands.some(({ words }) => words.startsWith(`${tokens[0]} `))
    if (/^--(help|version)$/.test(tokens.slice(isNoun ? 1 : 0).join(' '))) return
    throw new Error(`there is no command "settee ${line.trim()}"`)
  }
  const { words, options, usage, details } = command
  const [, prefix = ''] = /flag\s+may\s+omit\s+"(\w+\.)"/.exec(details) ?? []
  for (const flag of flags.filter(
    (name) => name !== 'help' && !(usage + details).includes(`--${name} `),
  )) {
    const key = [flag, prefix + flag].find((one) => Object.hasOwn(options, one))
    if (key === undefined) throw new Error(`"settee ${words}" has no flag --${flag}`)
  }
}
