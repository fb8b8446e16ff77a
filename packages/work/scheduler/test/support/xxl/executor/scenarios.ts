/**
 * Scenarios for a Settee worker under a fake admin, called by plain HTTP or by XXL-Job's own
 * clients.
 */
import assert from 'node:assert/strict'
import { createApp, defineModule } from '@settee/boot'
import { createManualClock, type Logger } from '@settee/kit'
import { until } from '@settee/test-support/until'
import type { Run } from '../../../../src/client/run.ts'
import { schedule } from '../../../../src/client/schedule.ts'
import { advancing, FakePeer, token, type Body, type Reply } from '../peers.ts'

export type Client = (address: string, word: string, body: Body, token: string) => Promise<Reply>

const writeLog = (): void => {}
const log: Logger = {
  debug: writeLog,
  info: writeLog,
  warn: writeLog,
  error: console.error,
  component: () => log,
}
const quiet = defineModule({
  name: 'log',
  summary: 'Handlers fail on purpose.',
  create: () => ({ log }),
})

export async function startWorker(client: Client) {
  const clock = createManualClock(Date.UTC(2027, 0))
  const admin = await new FakePeer().listen()
  const runs: Run<unknown>[] = []
  const latch = Promise.withResolvers<void>()
  const work = async (run: Run<unknown>): Promise<void> => {
    runs.push(run)
    run.log('<b>你好')
    if (run.payload === 'fail') throw new Error('no money')
    if (run.payload === 'deaf') await latch.promise
    if (run.payload === 'hold')
      await Promise.race([
        latch.promise,
        new Promise((resolve) => run.signal.addEventListener('abort', resolve)),
      ])
  }
  // The first admin is unreachable.
  const argv = [
    `--job.xxl-admin=http://127.0.0.1:1,${admin.url}xxl-job-admin`,
    `--job.xxl-token=${token}`,
  ]
  const app = await createApp({ name: 'billing' })
    .use(quiet)
    .use(schedule('work', { workerConcurrency: 2 }, work))
    .start({ argv, clock })
  const received = (word: string) => admin.bodiesOf(`/xxl-job-admin/api/${word}`)
  await until(() => received('registry').length)
  const call = (word: string, body: Body = {}, given = token) =>
    client(String(received('registry')[0]!['registryValue']), word, body, given)
  const usual = {
    jobId: 1,
    executorHandler: 'work',
    glueType: 'BEAN',
    logDateTime: 5,
    broadcastTotal: 1,
  }
  // prettier-ignore
  return {
    app, admin, clock, runs, received, call, release: latch.resolve,
    run: (logId: number, executorParams: string, more: Body = {}, word = 'run') =>
      call(word, { ...usual, logId, executorParams, ...more }),
    /** The code and message of the callback that the admin has received. */
    async endOf(this: void, logId: number): Promise<string> {
      const taken = () => admin.calls.flatMap<Body>(({ code, body }) => (code === 200 ? body : []))
      const find = () => taken().find((one) => one['logId'] === logId)
      await until(find)
      return [find()!['handleCode'], find()!['handleMsg']].join(' ').trim()
    },
    async [Symbol.asyncDispose](): Promise<void> {
      latch.resolve()
      await app.stop()
      await admin[Symbol.asyncDispose]()
    },
  }
}

type Fixture = Awaited<ReturnType<typeof startWorker>>

export const scenarios: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  async 'the executor registers repeatedly, and accepts only the right token'({
    received,
    call,
    clock,
  }) {
    assert.partialDeepStrictEqual(received('registry')[0], {
      registryGroup: 'EXECUTOR',
      registryKey: 'billing',
    })
    assert.deepEqual(
      [(await call('beat')).code, (await call('beat', {}, 'guess')).code],
      [200, 500],
    )
    await until(() => received('registry').length > 1, advancing(clock))
  },

  async 'params and shard reach the handler once per logId, and the outcome reaches the admin'({
    run,
    runs,
    endOf,
  }) {
    await run(1, '{"city":"上海"}', { broadcastIndex: 2, broadcastTotal: 3 })
    assert.equal(await endOf(1), '200')
    assert.equal((await run(1, 'again')).code, 200)
    await run(2, '1e3')
    await run(3, 'fail')
    assert.equal(await endOf(3), '500 no money')
    assert.deepEqual(
      runs.map(({ payload }) => payload),
      [{ city: '上海' }, '1e3', 'fail'],
    )
    assert.deepEqual([runs[0]!.shard, runs[0]!.shardCount, runs[0]!.fencingToken], [2, 3, 1])
  },

  async 'scripts and unknown handlers are refused'({ run }) {
    assert.match((await run(1, '', { glueType: 'GLUE_SHELL', glueSource: 'id' })).msg!, /any code/)
    assert.match((await run(2, '', { executorHandler: 'other' })).msg!, /\[other\] not found/)
  },

  async 'a job that runs is busy, and later triggers wait, are discarded or cover it'({
    run,
    runs,
    call,
    endOf,
  }) {
    await run(1, 'hold')
    await run(2, 'waits', { executorBlockStrategy: 'SERIAL_EXECUTION' })
    assert.equal((await call('idleBeat', { jobId: 1 })).code, 500)
    assert.equal((await run(3, '', { executorBlockStrategy: 'DISCARD_LATER' })).code, 500)
    await run(4, 'covers', { executorBlockStrategy: 'COVER_EARLY' })
    assert.match(await endOf(1), /^500 .*replaced/)
    assert.match(await endOf(2), /^500 the run did not start/)
    assert.equal(await endOf(4), '200')
    assert.deepEqual(
      runs.map(({ payload }) => payload),
      ['hold', 'covers'],
    )
    assert.equal((await call('idleBeat', { jobId: 1 })).code, 200)
  },

  async 'kill and timeout abort the signal, and let the next trigger start'({
    run,
    runs,
    call,
    endOf,
    clock,
  }) {
    for (const jobId of [1, 2, 3])
      await run(jobId, jobId === 3 ? 'deaf' : 'hold', { jobId, executorTimeout: 9 })
    await call('beat')
    assert.equal(runs.length, 2)
    await call('kill', { jobId: 1 })
    assert.match(await endOf(1), /^500 .*cancelled/)
    await until(() => runs.length === 3)
    clock.advance(9000)
    assert.match(await endOf(2), /^502 /)
    clock.advance(30_000)
    assert.match(await endOf(3), /^502 .*may still run/)
  },

  async 'its log is read while it runs, without tags'({ run, call, clock, release, endOf }) {
    const read = async (fromLineNum: number): Promise<Body> => {
      const { content, data } = await call('log', { logId: 1, logDateTim: 5, fromLineNum })
      return (content ?? data)!
    }
    await run(1, 'hold')
    await until(async () => (await read(1))['toLineNum'] === 1, advancing(clock))
    assert.match(String((await read(1))['logContent']), /^2027\S+ &lt;b>你好\n$/)
    assert.partialDeepStrictEqual(await read(2), { logContent: '', isEnd: false })
    release()
    await endOf(1)
    assert.equal((await read(2))['isEnd'], true)
  },

  async 'work continues while the admin is down, and callbacks wait for it'({
    run,
    runs,
    admin,
    received,
    clock,
    endOf,
  }) {
    admin.answer = () => undefined
    for (const logId of [1, 2]) await run(logId, '')
    await until(() => runs.length === 2 && received('callback').length > 2, advancing(clock))
    admin.answer = () => ({ code: 200 })
    await until(
      () => admin.calls.some(({ path, code }) => path.endsWith('callback') && code),
      advancing(clock),
    )
    assert.deepEqual([await endOf(1), await endOf(2)], ['200', '200'])
  },

  async 'a stopping executor deregisters, finishes running triggers and fails waiting triggers'({
    app,
    run,
    received,
    release,
    endOf,
  }) {
    await run(1, 'hold')
    await run(2, 'waits')
    const stopping = app.stop()
    await until(() => received('registryRemove').length)
    assert.match((await run(3, '')).msg!, /stopping/)
    release()
    await stopping
    assert.equal(await endOf(1), '200')
    assert.match(await endOf(2), /^500 the run did not start/)
  },
}
