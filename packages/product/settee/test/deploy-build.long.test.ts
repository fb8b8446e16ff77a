/** Runs the build stages of deploy/Dockerfile without a container, on the files of its context. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { isInContext, listFiles, readLines, root } from './support/build-context.ts'

test('the build context is enough to build the command, the console and the Jobs', (t) => {
  const folder = createTemporaryFolder(t)
  const [source, target] = [join(folder, 'src'), join(folder, 'settee')]
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(npm_config_(omit|node_options|local_prefix)|NODE_OPTIONS)$/.test(name),
  )
  const PATH = dirname(process.execPath) + delimiter + process.env['PATH']
  const env = { ...Object.fromEntries(inherited), PATH }
  const run = (command: string): string =>
    execFileSync('sh', ['-c', command], { cwd: source, env, encoding: 'utf8', stdio: 'pipe' })

  const context = listFiles().filter(isInContext)
  const dockerfile = readLines('deploy/Dockerfile').join('\n').replaceAll('\\\n', '')
  // The second stage starts with the files of the first, so both can use one folder.
  for (const line of dockerfile.split('FROM $BASE AS installed')[0]!.split('\n')) {
    if (line.startsWith('RUN ')) run(line.slice(4).replace('/opt/settee', target))
    if (line !== 'COPY . .') continue
    for (const path of context) cpSync(join(root, path), join(source, path))
  }

  assert.match(run(`${target}/node_modules/.bin/settee server --help`), /--journal/)
  assert.match(run(`${target}/node_modules/.bin/settee runtime run --help`), /--app-id/)
  assert.ok(existsSync(join(target, 'packages/product/console/dist/site/index.html')))
  assert.throws(
    () => run(`node ${target}/kubernetes/job-process.js restore --folder ${folder} --file absent`),
    /settee restore has failed: .*--data DIR/,
  )
  run(`cd ${target}/packages/platform/cluster && node -e "import('pg'); import('mysql2')"`)
})
