/**
 * Runs a node until it has reached a revision, or kills it at a step. The steps are the changes of
 * files from the start of a snapshot's download on. The arguments are options, revision and step.
 */
import { writeSync } from 'node:fs'
import { basename } from 'node:path'
import { nodeFiles, type JournalFiles } from '@settee/journal/internal'
import { until } from '@settee/test-support/until'
import { startKvServer, type KvServerOptions } from '../../src/index.ts'

const [options = '', revision, lastStep] = process.argv.slice(2)
let stepCount = 0

function countStep(operation: string, path: string): void {
  const startsDownload = operation === 'create' && basename(path).startsWith('snapshot-')
  if ((stepCount === 0 && !startsDownload) || ++stepCount !== Number(lastStep)) return
  writeSync(2, `\nkilled before ${operation} ${basename(path)}\n`)
  process.kill(process.pid, 'SIGKILL')
}

async function countWrites(opening: ReturnType<JournalFiles['open']>, path: string) {
  const file = await opening
  const write = file.write.bind(file)
  file.write = (...args) => (countStep('write', path), write(...args))
  return file
}

const files: JournalFiles = {
  ...nodeFiles,
  create: (path) => (countStep('create', path), countWrites(nodeFiles.create(path), path)),
  open: (path) => countWrites(nodeFiles.open(path), path),
  rename: (from, to) => (countStep('rename', from), nodeFiles.rename(from, to)),
  remove: (path) => (countStep('remove', path), nodeFiles.remove(path)),
}
await using server = await startKvServer({ ...(JSON.parse(options) as KvServerOptions), files })
await until(() => server.status()[0]?.revision === Number(revision))
