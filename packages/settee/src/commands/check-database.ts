/** `settee tx check URL`. */
import { wrapText } from '@settee/kit'
import { cliError } from '../errors.ts'
import { lineWidth, print } from '../terminal.ts'

const usage = 'settee tx check URL [--mode at|xa]'

export const databaseCheckHelp: string = `Tries AT and XA mode on your own database, and says what to mend. It works in a
scratch schema settee_check_…, which it needs the right to create, and removes.
Exits with 1 when a mode does not work.

Usage: ${usage}

URL is postgres://USER:PASSWORD@HOST:PORT/DATABASE or mysql://…, with the
parameters of pg or mysql2, which must be installed.`

export async function runDatabaseCheck([url, ...rest]: readonly string[]): Promise<void> {
  const modes = (['AT', 'XA'] as const).filter(
    (mode) => rest.length === 0 || rest.join('=') === `--mode=${mode.toLowerCase()}`,
  )
  // No argument is echoed: any of them may hold the password.
  if (url === undefined || modes.length === 0) throw cliError('SETTEE_CLI_USAGE', `usage: ${usage}`)
  const { checkDatabase } = await import('@settee/xa/check')
  const stopped = new AbortController()
  const stop = (): void => stopped.abort(new Error('it was interrupted'))
  // A second signal ends the process at once.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, stop)
  process.stdout.on('error', stop)
  const say = (word: string, sentence: string): void =>
    print(word.padEnd(9) + wrapText(sentence, lineWidth - 9).join('\n'.padEnd(10)))
  if (!(await checkDatabase(url, { modes, say, signal: stopped.signal }))) process.exitCode = 1
}
