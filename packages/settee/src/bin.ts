/** The `settee` command, started by bin/settee.js. */
import { importQuickly } from '@settee/kit/import-quickly'

const argv = process.argv.slice(2)
const wantsHelp = argv.includes('--help') || argv.includes('-h')

if (argv[0] === 'mesh' && argv[1] === 'run' && !wantsHelp) {
  // The search for a command loads every service, which a sidecar would keep in memory.
  const { runSidecar } = await importQuickly(import.meta.url, () => import('@settee/mesh/run'))
  await runSidecar(argv.slice(2))
} else {
  const { runCli } = await importQuickly(import.meta.url, () => import('./cli.ts'))
  await runCli(argv)
}
