/** `npm start`: the shop, with its kills. `settee demo` is the same job, calm by default. */
import { runShopCommand } from './cli.ts'

await runShopCommand({ name: 'npm start --', isCalm: false }, process.argv.slice(2))
