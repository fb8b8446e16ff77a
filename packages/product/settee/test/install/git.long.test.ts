/** `npm install git+file://…` in an empty folder: npm clones the repository, builds and packs it. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { assertDemoPasses, createScratch, Project, root } from './project.ts'

const scratch = createScratch()

/** Creates a repository whose only commit is the working tree, including uncommitted changes. */
function commitWorkingTree(): string {
  const repository = join(scratch, 'settee.git')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  const git = (...args: string[]) =>
    execFileSync('git', [`--git-dir=${repository}`, `--work-tree=${root}`, ...author, ...args], {
      cwd: root,
    })
  execFileSync('git', ['init', '--quiet', '--bare', repository])
  git('add', '--all')
  git('commit', '--quiet', '--no-gpg-sign', '--message=working tree')
  return repository
}

test('settee demo --once passes its audit after an installation from git', async () => {
  const project = new Project(join(scratch, 'app'))
  await project.run(
    'npm',
    'install',
    '--prefix=.',
    `git+${pathToFileURL(commitWorkingTree()).href}`,
  )
  assert.ok(
    existsSync(join(project.folder, 'node_modules/settee/bundle/console/dist/site/index.html')),
  )
  assert.deepEqual(await assertDemoPasses(project, '--purchases=150'), [
    'account',
    'server',
    'shipping',
  ])
})
