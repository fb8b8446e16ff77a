/**
 * The command line. Finds the command and runs it. An expected failure becomes one message on stderr
 * and an exit code, never a stack trace.
 */
import { exitCodeOf } from '@settee/boot/internal'
import { handleOutputErrors, print, printError, usageError } from '@settee/boot/internal/cli'
import { isSetteeError, nearestOf } from '@settee/kit/internal'
import { findCommand, loadAllCommands, verbsOf } from './cli/discovery.ts'
import { wordsOf } from './cli/runnable-command.ts'
import { describeCommand, fullHelp, helpFor, shortHelp } from './help.ts'

handleOutputErrors()

const helpFlags: ReadonlySet<string> = new Set(['--help', '-h'])
const versionFlags: ReadonlySet<string> = new Set(['--version', '-v'])

/** An unknown command is cut to this length in the error message. */
const maxEchoLength = 40

/** Sets the exit code of the process according to {@link exitCodeOf}. */
export async function runCli(argv: readonly string[]): Promise<void> {
  try {
    await dispatch(argv)
  } catch (error) {
    // A typed error says what to do. Any other error is a bug, and its stack helps to report it.
    if (!isSetteeError(error)) throw error
    printError(error.message)
    process.exitCode = exitCodeOf(error)
  }
}

async function dispatch(argv: readonly string[]): Promise<void> {
  const [first = '--help', ...rest] = argv
  if (versionFlags.has(first)) return dispatch(['version', ...rest])
  if (first === 'help' || helpFlags.has(first)) {
    if (wordsOf(rest).length > 0) return dispatch([...wordsOf(rest), '--help'])
    return print(first === 'help' ? await fullHelp() : await shortHelp())
  }
  // Arguments after `--` belong to another program.
  const setteeArguments = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv
  const wantsHelp = setteeArguments.some((argument) => helpFlags.has(argument))
  const match = await findCommand(argv)
  if (match === undefined) {
    if (wantsHelp && (await namesNoCommand(argv))) return print(await helpFor(wordsOf(argv)[0]))
    throw await explainUnknown(argv)
  }
  const { command, args } = match
  if (wantsHelp && !command.printsOwnHelp) return print(await describeCommand(command))
  await command.main(args)
}

/** Whether the arguments are only flags, or a noun and flags, and so hold no misspelt command. */
async function namesNoCommand([first = '', second = '-']: readonly string[]): Promise<boolean> {
  if (first.startsWith('-')) return true
  return second.startsWith('-') && verbsOf(await loadAllCommands(), first).length > 0
}

async function explainUnknown(argv: readonly string[]): Promise<Error> {
  const commands = await loadAllCommands()
  const [noun = '', verb = ''] = wordsOf(argv)
  const nounCommands = verbsOf(commands, noun)
  if (nounCommands.length > 0) {
    const verbOf = ({ words }: { words: string }): string => words.slice(noun.length + 1)
    const verbList = nounCommands.map(verbOf).join(', ')
    if (verb === '') return usageError(`"${noun}" needs a command, one of: ${verbList}`)
    // Compare without the noun, which would make "config rollback" look like "config replace".
    const suggestion = nearestOf(verb, nounCommands.map(verbOf))
    const advice =
      suggestion === undefined
        ? `the commands of "${noun}" are: ${verbList}`
        : `did you mean settee ${noun} ${suggestion}?`
    return usageError(`there is no command ${JSON.stringify(`${noun} ${verb}`)}; ${advice}`)
  }
  const unknownName = argv[0]!.slice(0, maxEchoLength)
  const commandNames = commands.map(({ words }) => words)
  const suggestion = findSimilar(unknownName, verb, commandNames)
  const advice =
    suggestion.length === 0
      ? 'settee help lists the commands'
      : `did you mean settee ${suggestion.join(' or settee ')}?`
  return usageError(`there is no command ${JSON.stringify(unknownName)}; ${advice}`)
}

/** Returns the commands or the noun that the user may have meant by an unknown first word. */
function findSimilar(first: string, verb: string, known: readonly string[]): readonly string[] {
  const noun = nearestOf(
    first,
    known.map((words) => words.split(' ')[0]!),
  )
  if (noun !== undefined && known.includes(`${noun} ${verb}`)) return [`${noun} ${verb}`]
  const withNoun = known.filter((words) => words.endsWith(` ${first}`))
  return withNoun.length > 0 ? withNoun : [noun ?? nearestOf(first, known) ?? []].flat()
}
