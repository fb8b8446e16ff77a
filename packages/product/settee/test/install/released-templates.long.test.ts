/** The projects that `settee init` of the last release wrote pass their checks on today's package. */
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { checkOut } from '@settee/releases/checkout'
import { readLastRelease } from '@settee/releases/published'
import { createScratch, pack, Project, readJson, version } from './project.ts'
import { assertOwnTestsPass } from './templates.ts'

const { name, commit } = readLastRelease()
const scratch = createScratch()
const released = await checkOut(commit)
after(() => released.remove())
const { copyTemplate } = await import(
  join(released.path, 'packages/product/settee/src/commands/init.ts')
)

before(() => pack(join(scratch, 'packed')))

/** The least number of tests in each template. */
const testCounts = { fastify: 2, minimal: 2, nestjs: 2, single: 2, 'two-services': 1 }

for (const [template, testCount] of Object.entries(testCounts)) {
  test(`${template} of ${name}: its type check and its tests pass`, async () => {
    const project = new Project(join(scratch, template))
    await copyTemplate(project.folder, 'shop', template)
    const manifest = readJson(join(project.folder, 'package.json'))
    manifest.dependencies.settee = `file:../packed/settee-${version}.tgz`
    project.write({ 'package.json': { ...manifest, name: 'shop' } })
    await project.run('npm', 'install')
    await project.run('npm', 'run', 'typecheck')
    await assertOwnTestsPass(project, testCount)
  })
}
