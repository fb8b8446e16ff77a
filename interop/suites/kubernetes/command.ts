/** Runs a program to its end. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'

export interface CommandOptions {
  readonly input?: string
  readonly cwd?: string
  /** Added to the variables of this process. */
  readonly env?: Readonly<Record<string, string>>
}

const maxShownChars = 3000

/** Returns the standard output. If the exit code is not 0, the error has the end of the output. */
export async function runCommand(
  [program, ...args]: readonly string[],
  { input = '', cwd, env }: CommandOptions = {},
): Promise<string> {
  const child = spawn(program!, args, { ...(cwd && { cwd }), env: { ...process.env, ...env } })
  // The program may end without reading its input.
  child.stdin.on('error', () => {}).end(input)
  const [output, errors] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ])
  if (child.exitCode === 0) return output
  const shown = `${output.slice(-maxShownChars)}${errors.slice(-maxShownChars)}`.trim()
  throw new Error(`${[program, ...args].slice(0, 8).join(' ')} has failed:\n${shown}`)
}
