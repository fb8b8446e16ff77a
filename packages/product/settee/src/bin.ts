/** The `settee` command, started by bin/settee.js. */
import { directCommands } from '@settee/server/internal/direct-commands'

const argv = process.argv.slice(2)
// What follows `--` belongs to another program.
const ownArgv = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv
const wantsHelp = ownArgv.includes('--help') || ownArgv.includes('-h')
const loadCommand = directCommands.get(argv.slice(0, 2).join(' '))

if (loadCommand !== undefined && !wantsHelp) {
  const main = await loadCommand()
  await main(argv.slice(2))
} else {
  const { runCli } = await import('./cli.ts')
  await runCli(argv)
}
