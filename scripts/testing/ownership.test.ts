import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkTestOwners } from '../tidy/test-rules.ts'
import { selectChecks } from './ownership.ts'

const mq = 'packages/work/mq'
const queue = 'packages/product/server/test/queue.integration.test.ts'
const names = 'releases/test/names.test.ts'
const texts: Record<string, string> = {
  [`${mq}/sim/replication.ts`]: '',
  [`${mq}/src/a.test.ts`]: '',
  [`${mq}/test/kill.test.ts`]: "import './support/nodes.ts'",
  [`${mq}/test/limits.test.ts`]: '',
  [`${mq}/test/soak.long.test.ts`]: '',
  [`${mq}/test/support/nodes.ts`]:
    "import './ports.ts'\nfork(new URL('child.ts', import.meta.url))",
  [queue]: '// covers: mq console\n',
  [names]: '// covers: releases\n',
  'packages/product/console/src/api.ts': '',
  'interop/java/client/pom.xml': '',
  'interop/suites/rocketmq.ts': '// covers: mq java/client\n',
  'interop/suites/spring.ts': "// covers: java/client\nimport './rocketmq/broker.ts'",
}

function repositoryOf(all: Record<string, string>) {
  return { files: Object.keys(all).toSorted(), read: (path: string) => all[path] }
}

const soak = `${mq}/test/soak.long.test.ts`
const ofMq = [`${mq}/test/kill.test.ts`, `${mq}/test/limits.test.ts`, soak, queue, 'replication']

for (const [changed, expected] of [
  [`${mq}/src/core/topic.ts`, ofMq],
  [`${mq}/src/protocol/frames.ts`, [...ofMq, 'rocketmq']],
  [`${mq}/README.md`, []],
  [`${mq}/test/limits.test.ts`, [`${mq}/test/limits.test.ts`]],
  [soak, [soak]],
  [`${mq}/test/support/ports.ts`, [`${mq}/test/kill.test.ts`]],
  ['packages/product/console/web/app.tsx', [queue]],
  ['packages/product/server/src/backup.ts', []],
  ['packages/transactions/tx/src/protocol/peer.ts', []],
  ['scripts/sim/main.ts', ['replication']],
  ['tools/sim/src/world/simulation.ts', ['replication']],
  ['interop/suites/rocketmq/run.ts', ['rocketmq']],
  ['interop/java/client/pom.xml', ['rocketmq', 'spring']],
  ['interop/suites/rocketmq/broker.ts', ['rocketmq', 'spring']],
  ['interop/suites/spring.ts', ['spring']],
  [`${mq}/test/support/child.ts`, [`${mq}/test/kill.test.ts`]],
] as const) {
  test(`a change of ${changed} selects the checks that own it`, () => {
    const tests = Object.keys(texts).filter((path) => path.endsWith('.test.ts'))
    const selected = selectChecks(repositoryOf(texts), tests, [changed]).map(({ name }) => name)
    assert.deepEqual(selected.toSorted(), [names, ...expected].toSorted())
  })
}

test('a slow test of the whole product must name owners that exist', () => {
  assert.deepEqual(checkTestOwners(repositoryOf(texts)), [])
  const problemsWith = (text: string) => checkTestOwners(repositoryOf({ ...texts, [queue]: text }))
  assert.match(problemsWith('').join(), /queue\.integration\.test\.ts names no owners/)
  assert.match(problemsWith('// covers: mq queue\n').join(), /covers "queue", which does not exist/)
})
