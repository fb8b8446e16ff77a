import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { findActionlint } from '@settee/test-support/workflow-tools'
import { rootDirectory } from '../tool.ts'

interface Job {
  strategy?: { matrix: { shard: number[] } }
  steps: { run?: string }[]
}

const workflows = globSync('.github/workflows/*', { cwd: rootDirectory }).map((path) => ({
  path,
  text: readFileSync(join(rootDirectory, path), 'utf8'),
}))

async function lint(input: string) {
  const { status, stdout } = spawnSync(await findActionlint(), ['-'], { input, encoding: 'utf8' })
  return { status, stdout }
}

for (const { path, text } of workflows) {
  test(`actionlint accepts ${path}, and refuses it with a misspelt name`, async () => {
    assert.deepEqual(await lint(text), { status: 0, stdout: '' })
    const { stdout } = await lint(text.replace('matrix.shard', 'matrix.shart'))
    assert.match(stdout, /"shart" is not defined/)
  })

  test(`${path} runs every shard, and only commands that .ci/run accepts`, () => {
    for (const { strategy, steps } of Object.values<Job>(parse(text).jobs)) {
      const shards = strategy?.matrix.shard ?? []
      assert.deepEqual(
        shards,
        [...shards.keys()].map((index) => index + 1),
      )
      const commands = steps.flatMap(({ run }) => run ?? [])
      assert.equal(commands.length, 1)
      assert.match(commands[0]!, /^bash \.ci\/run [^\n;&|]*$/)
      const command = commands[0]!
        .replace('bash .ci/run', `"${process.execPath}" scripts/ci/main.ts --status`)
        .replace('${{ matrix.shard }}/${{ strategy.job-total }}', `1/${shards.length}`)
      const { stdout, stderr } = spawnSync('bash', ['-c', command], { cwd: rootDirectory })
      assert.match(stdout.toString(), /^Passed on this tree: \d+ of [1-9]/m, stderr.toString())
    }
  })
}

test('one workflow runs for each push, and one every night', () => {
  const events = workflows.flatMap(({ text }) => Object.keys(parse(text).on))
  assert.ok(events.includes('push') && events.includes('schedule'))
})
