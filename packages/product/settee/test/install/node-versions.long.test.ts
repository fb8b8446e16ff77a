/** Tests the oldest supported Node version and older ones, with the official builds. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { before, test } from 'node:test'
import {
  assertDemoPasses,
  createScratch,
  importEach,
  installNode,
  pack,
  Project,
  version,
} from './project.ts'

const scratch = createScratch()
const project = new Project(join(scratch, 'app'))

before(async () => {
  await pack(join(scratch, 'packed'))
  project.write({ 'import-each.mjs': importEach })
  await project.run(
    'npm',
    'install',
    '--prefix=.',
    join(scratch, 'packed', `settee-${version}.tgz`),
  )
})

test('on Node 26.10 the demo passes its audit, and no other Node is used', async () => {
  const oldest = new Project(project.folder, await installNode(scratch, '26.10.0'))
  assert.equal((await oldest.run('npx', 'settee', 'version')).stderr, '')
  assert.deepEqual(await assertDemoPasses(oldest), ['account', 'server', 'shipping'])
})

for (const nodeVersion of ['22.12.0', '24.11.0']) {
  test(`on Node ${nodeVersion} an import fails and names the required version`, async () => {
    const old = new Project(project.folder, await installNode(scratch, nodeVersion))
    const { stdout } = await old.run('node', 'import-each.mjs', 'settee', 'settee/at/sqlite')
    const message = `Settee needs Node 26.10 or later, but this is Node ${nodeVersion}.`
    assert.deepEqual(Object.values(JSON.parse(stdout)), [message, message])
  })
}
