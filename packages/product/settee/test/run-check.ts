/** Runs `settee tx check` as a process. */
import { startSettee } from './process.ts'

/** @returns the whole output on one line, followed by the exit code. */
export async function check(argv: readonly string[], interruptAt?: string): Promise<string> {
  const command = startSettee(['tx', 'check', ...argv])
  if (interruptAt !== undefined) {
    await command.waitFor(new RegExp(interruptAt), 'output')
    command.child.kill('SIGINT')
  }
  const { code } = await command.ended
  return `${command.output} exit ${code}`.replaceAll(/\s+/g, ' ')
}
