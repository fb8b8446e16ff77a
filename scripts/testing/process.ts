/**
 * The main file of a test process. Each file in its arguments becomes one suite of node:test.
 *
 * The runner of `node --test` is not used: without isolation, it lets a file that throws while
 * loading pass, and it runs a file's top-level hooks around the tests of all other files. A suite
 * avoids both. A file loads when the one before it has ended, because loading starts its fixtures.
 */
import { once } from 'node:events'
import { suite } from 'node:test'
import { pathToFileURL } from 'node:url'
import { files, send } from './reporter.ts'

// The runner has ended, so this process and its children are no longer needed.
process.once('disconnect', () => process.exit(1))
process.channel?.unref()

for (const file of process.argv.slice(2)) {
  await send({ type: 'start', file })
  suite(file, () => import(pathToFileURL(file).href))
  await once(files, 'end')
}
