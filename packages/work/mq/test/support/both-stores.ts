/** Runs the tests of the queue's clients and protocols again, with the messages in a database. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startNode } from '@settee/test-support/process'

/** Their fixtures call `createQueueStore`. */
const suites = {
  "Settee's clients": [
    'src/client/*.system.test.ts',
    'src/client/{broadcast,frame-engine}.test.ts',
  ],
  'the admin API and targets': ['src/admin/*.test.ts', 'src/server/targets.system.test.ts'],
  "RocketMQ's protocols": ['../rocketmq/src/{grpc,remoting}/server/*.test.ts'],
  'the scenarios': ['../rocketmq/test/scenarios.smoke.test.ts'],
  'killed and paused nodes': ['test/replication-kill.long.test.ts'],
}

export function testSuitesOnDatabase(url: string): void {
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env
  const options = { cwd: new URL('../..', import.meta.url), env: { ...env, MQ_TEST_DATABASE: url } }
  for (const [name, files] of Object.entries(suites)) {
    it(`with messages in the database: ${name}`, async (t) => {
      const args = ['--test', '--test-isolation=none', '--test-reporter=spec', ...files]
      const { code, stdout, stderr } = await startNode(t, args, options).ended
      assert.equal(code, 0, stdout.replaceAll(/^.*✔.*\n/gm, '') + stderr.slice(-2000))
      t.diagnostic(/pass [1-9]\d*/.exec(stdout)?.[0] ?? assert.fail('no test has run'))
    })
  }
}
