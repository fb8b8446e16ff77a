/** Reads the commands and flags of a checkout from its help. A flag also stands for its variable. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { findMainPackage } from '../packages.ts'
import { environmentWith } from '../processes.ts'
import type { Names } from './names.ts'

/** Commands that the general help does not list in a line of their own. */
const unlisted = ['dbproxy explain', 'dbproxy audit', 'dbproxy move']

export async function readCommands(root: string): Promise<Names> {
  const [general = ''] = await readHelp(root, ['help'])
  const listed =
    general.match(/(?<=^ {2})[a-z][a-z-]*( [a-z][a-z-]*(?= [A-Z[ -]| \w+\||$))?/gm) ?? []
  const candidates = [...new Set([...listed, ...unlisted])]
  const texts = await readHelp(root, candidates)
  const [commands, flags]: [string[], string[]] = [[], []]
  for (const [index, command] of candidates.entries()) {
    const text = texts[index]!
    if (unlisted.includes(command) && !text.includes(`settee ${command}`)) continue
    // A noun alone lists its verbs.
    commands.push(command, command.split(' ')[0]!)
    // A command without its own help prints the general one, which has the flags of these two.
    if (text === general && !['dev', 'server'].includes(command)) continue
    const found = text.matchAll(/(?:^ {2}|^Usage: .*\[)(--[a-z][\w.-]*)/gm)
    flags.push(...Array.from(found, ([, flag]) => `${command} ${flag}`))
  }
  return { commands, flags }
}

async function readHelp(root: string, commands: readonly string[]): Promise<string[]> {
  const cli = pathToFileURL(join(findMainPackage(root), 'src', 'cli.ts')).href
  const args = [join(import.meta.dirname, 'help-process.ts'), cli, ...commands]
  const options = { env: environmentWith(), maxBuffer: 2 ** 26 }
  const { stdout } = await promisify(execFile)(process.execPath, args, options)
  return JSON.parse(stdout) as string[]
}
