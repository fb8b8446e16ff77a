/** The `settee` command, started by bin/settee.js. */
import { importQuickly } from '@settee/kit/import-quickly'

const { runCli } = await importQuickly(import.meta.url, () => import('./cli.ts'))
await runCli(process.argv.slice(2))
