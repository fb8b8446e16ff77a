/** Converts every kind of command to the common form that dispatch and help use. */
import type { Command, ParsedCommand } from '@settee/boot/internal/cli'
import type { AnyMethod, ConfigSchema } from '@settee/kit/internal'
import { createClient } from './api-client.ts'
import { parseOptions } from './parse-options.ts'
import { checkRequest, describeRequest, readRequests, type RequestShape } from './requests.ts'

export interface RunnableCommand {
  /** Such as `tx show`. */
  readonly words: string
  /** The words and the arguments. */
  readonly usage: string
  readonly summary: string
  /** Undefined for the commands of a noun. */
  readonly group: Command['group']
  /** False if the command parses its own arguments. */
  readonly isParsed: boolean
  /** Whether `--help` is passed on to `main`. */
  readonly printsOwnHelp?: boolean
  /** Only for the command of an API method. */
  readonly api?: { readonly module: string; readonly name: string; readonly method: AnyMethod }
  readonly loadDetails: () => Promise<string>
  readonly loadOptions: () => Promise<ConfigSchema>
  /** @param argv the arguments without the words of the command. */
  readonly main: (argv: readonly string[]) => Promise<void>
}

/** The arguments that are not flags. */
export function wordsOf(argv: readonly string[]): readonly string[] {
  return argv.filter((argument) => !argument.startsWith('-'))
}

/** @param explicitShape how the arguments map to a request. Default: derived from `command.request`. */
export function toRunnable(command: Command, explicitShape?: RequestShape): RunnableCommand {
  const { words, summary, details = '' } = command
  const isParsed = 'run' in command
  const shape =
    explicitShape ?? (isParsed && command.request ? describeRequest(command.request) : undefined)
  const usage = `${words} ${command.arguments ?? shape?.arguments ?? ''}`.trim()
  const group = command.group ?? (words.includes(' ') ? undefined : 'Inspect')
  const helpFields = { words, usage, summary, group, isParsed, loadDetails: async () => details }
  if (!isParsed) {
    return {
      ...helpFields,
      loadOptions: async () => (await command.loadOptions?.()) ?? {},
      main: (argv) => command.main(argv),
    }
  }
  const options = { ...shape?.options, ...command.options }
  return {
    ...helpFields,
    loadOptions: async () => options,
    main: (argv) => runParsed({ ...command, options }, shape, usage, argv),
  }
}

async function runParsed(
  command: ParsedCommand,
  shape: RequestShape | undefined,
  usage: string,
  argv: readonly string[],
): Promise<void> {
  const { options, positional } = parseOptions(command.options, argv)
  const parsedRequests = shape === undefined ? [] : readRequests(shape, usage, options, positional)
  const requests = (await command.completeRequests?.(parsedRequests)) ?? parsedRequests
  for (const request of requests) await checkRequest(shape!, request)
  const isJson = options['json'] === true
  await command.run({ argv, positional, options, requests, isJson, client: createClient(options) })
}
