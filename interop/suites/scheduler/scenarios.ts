/**
 * The scenarios for each executor. Its handler `work` records each start, throws if its params
 * begin with `fail`, and if they begin with `hold` waits for a file of that name.
 */
import assert from 'node:assert/strict'
import { until } from '@settee/test-support/until'
import type { Fixture } from './fixture.ts'

async function hold(fixture: Fixture, job: string): Promise<void> {
  await fixture.ask('fire', job)
  assert.equal((await fixture.see(job, /first words 你好/)).phase, 'active')
}

export const scenarios: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  async registers(fixture) {
    await until(
      async () => /^billing@http:\/\/127.0.0.1:\d+\/$/.test(String(await fixture.ask('workers'))),
      { intervalMs: 20 },
    )
  },

  async 'runs by cron'(fixture) {
    await fixture.ask('define', 'tick', { cron: '* * * * * ?', payload: '"tick"' })
    await fixture.see('tick', 'succeeded')
    await fixture.ask('pause', 'tick')
    assert.equal(fixture.startsOf('tick')[0], '0/1')
  },

  async 'runs by call, with a text or JSON as params'(fixture) {
    await fixture.ask('fire', 'text', { payload: JSON.stringify('city="上海"') })
    await fixture.ask('fire', 'json', { payload: '{"id":9007199254740993}' })
    for (const job of ['text', 'json']) await fixture.see(job, 'succeeded')
    for (const params of ['city="上海"', '{"id":9007199254740993}'])
      assert.deepEqual(fixture.startsOf(params), ['0/1'])
  },

  async 'a failure is retried, and then needs an operator'(fixture) {
    await fixture.ask('fire', 'fail', { maxAttempts: 2 })
    const { endings, reasons } = await fixture.see('fail', 'dead')
    assert.deepEqual([endings, fixture.startsOf('fail').length], [['failed', 'failed'], 2])
    assert.match(reasons, /no money/)
  },

  async 'a missing handler is named'(fixture) {
    await fixture.ask('fire', 'missing', { handler: 'nobody', maxAttempts: 1 })
    assert.match((await fixture.see('missing', 'dead')).reasons, /nobody\]? not found/)
  },

  async 'shards run concurrently'(fixture) {
    await fixture.ask('fire', 'hold-shards', { shards: 3 })
    await until(() => fixture.startsOf('hold-shards').length === 3, { intervalMs: 20 })
    fixture.touch('hold-shards')
    await fixture.see('hold-shards', 'succeeded')
    assert.deepEqual(fixture.startsOf('hold-shards'), ['0/3', '1/3', '2/3'])
  },

  async 'the log is visible during the run, and complete at its end'(fixture) {
    await hold(fixture, 'hold-log')
    fixture.touch('hold-log')
    const { log } = await fixture.see('hold-log', 'succeeded')
    assert.deepEqual(log.match(/\w+ words/g), ['first words', 'last words'])
  },

  async 'an operator cancels a run'(fixture) {
    await hold(fixture, 'hold-stop')
    await fixture.ask('cancel', 'hold-stop')
    assert.match(
      (await fixture.see('hold-stop', 'cancelled')).reasons,
      /^stopped \(cancelled\): .*(killed|Cancelled)/,
    )
  },

  async 'a timeout stops the run'(fixture) {
    await fixture.ask('fire', 'hold-long', { timeoutMs: 1500, maxAttempts: 1 })
    assert.match((await fixture.see('hold-long', 'dead')).reasons, /stopped \(timeout\)/)
  },

  async 'kill -9 of the scheduler: a run that continues and one that ends meanwhile succeed, each started once'(
    fixture,
  ) {
    const jobs = ['hold-on', 'hold-meanwhile']
    await Promise.all(jobs.map((job) => hold(fixture, job)))
    await fixture.admin!.stop()
    fixture.touch('hold-meanwhile')
    await until(
      () => /callback (fail|error)|Connection error after/.test(fixture.read('logs/**/*.log')),
      { intervalMs: 20 },
    )
    await fixture.startAdmin()
    await fixture.see('hold-on', /first words/)
    fixture.touch('hold-on')
    for (const job of jobs) {
      assert.deepEqual(
        [(await fixture.see(job, 'succeeded')).endings, fixture.startsOf(job)],
        [['succeeded'], ['0/1']],
      )
    }
  },

  async 'kill -9 of the executor: back at its address, its attempt counts as lost and the next succeeds'(
    fixture,
  ) {
    await hold(fixture, 'hold-lost')
    await fixture.executor!.stop()
    fixture.touch('hold-lost')
    await fixture.startExecutor()
    assert.deepEqual((await fixture.see('hold-lost', 'succeeded')).endings, ['lost', 'succeeded'])
    assert.equal(fixture.startsOf('hold-lost').length, 2)
  },

  async 'an executor with a wrong token is refused, and the refusal is logged'(fixture) {
    const stranger = await fixture.startWithWrongToken()
    await until(() => fixture.read('admin.log').includes('access token is wrong'), {
      intervalMs: 20,
    }).finally(() => stranger.stop())
    assert.equal((await fixture.ask<string[]>('workers')).length, 1)
  },
}
