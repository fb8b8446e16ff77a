/** Kills and blocks real scheduler and worker processes. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { describe, it, type TestContext } from 'node:test'
import { createApp } from '@settee/boot'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { untilWith } from '@settee/test-support/until'
import { jobSettings } from '../src/index.ts'
import { linkOf } from '../src/client/link.ts'

interface ProcessEvent {
  readonly what: string
  readonly key: string
  readonly token: number
  readonly attempt: number
  readonly from: ChildProcess
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'close')
}

async function startCluster(test: TestContext, ...settings: string[]) {
  const dir = createTemporaryFolder(test)
  const events: ProcessEvent[] = []
  let stderr = ''
  const all = (what: string) => events.filter((one) => one.what === what)
  const explain = () => `the processes have logged:\n${stderr}`
  const until = untilWith({ timeoutMs: 50_000, intervalMs: 20, explain })
  const start = async (role: string, ...argv: string[]) => {
    const file = path.join(import.meta.dirname, 'node-process.ts')
    const { child: from } = startNode(test, [file, role, dir, ...argv], { stdio: 'pipe' })
    from.stderr!.on('data', (chunk) => (stderr += String(chunk)))
    createInterface(from.stdout!).on('line', (line) =>
      events.push({ ...(JSON.parse(line) as ProcessEvent), from }),
    )
    await until(() => all('ready').some((one) => one.from === from))
    return from
  }
  const bank = new DatabaseSync(path.join(dir, 'bank.db'))
  test.after(() => bank.close())
  bank.exec('PRAGMA journal_mode = WAL; CREATE TABLE payments (key TEXT)')
  writeFileSync(path.join(dir, 'hold'), '')
  const flags = [`--data=${dir}/data`, ...settings]
  let server = await start('scheduler', ...flags)
  const url = events[0]!.key
  const workers = await Promise.all([1, 2].map(() => start('worker', '--url', url)))
  const caller = await createApp({ name: 'caller' })
    .use(jobSettings)
    .start({ argv: ['--url', url, '--job.timeout=50s'] })
  test.after(() => caller.stop())
  const call = { payload: '', trace: '', at: 0, delayMs: 0, priority: 0 }
  return {
    all,
    until,
    workers,
    bank,
    events,
    stderr: () => stderr,
    release: () => rmSync(path.join(dir, 'hold')),
    enqueue: (job: string, id: string) => linkOf(caller.context).enqueue({ ...call, job, id }),
    isIdle: () => server.stdin!.write('?') && all('idle').length > 0,
    restart: async () => {
      await kill(server)
      server = await start('scheduler', ...flags, `--http.port=${new URL(url).port}`)
    },
  }
}

describe('with real processes', { concurrency: true }, () => {
  it('scheduler and worker are killed in the middle, and each payment is made exactly once', async (test) => {
    const { all, until, workers, bank, release, enqueue, isIdle, restart } =
      await startCluster(test)
    const ids = Array.from({ length: 100 }, (_, i) => String(i))
    await Promise.all(ids.slice(0, 50).map((id) => enqueue('pay', id)))
    await until(() => all('paid').length === 32 && all('tick').length > 0)
    await Promise.all([...ids.slice(50).map((id) => enqueue('pay', id)), restart()])
    const tickCount = all('tick').length
    await until(
      () =>
        all('tick')
          .slice(tickCount)
          .filter(({ from }) => from === workers[0]).length > 3,
    )
    await kill(workers[0]!)
    release()
    await until(isIdle)
    const paid = bank
      .prepare('SELECT key FROM payments ORDER BY key')
      .all()
      .map(({ key }) => key)
    assert.deepEqual(paid, ids.map((id) => `job pay/${id}/0`).sort())
    await until(() => all('pay').length >= 116)
    const twice = [...Map.groupBy(all('pay'), ({ key }) => key).values()].filter(
      (starts) => starts.length > 1,
    )
    assert.equal(twice.length, 16)
    for (const [first, second, third] of twice)
      assert.ok(first!.from === workers[0] && second!.token > first!.token && !third)
    await until(() => {
      const times = [...new Set(all('tick').map(({ key }) => Date.parse(key.split('/')[1]!)))]
      return Math.max(...times) - Math.min(...times) === 100 * (times.length - 1)
    })
  })

  it('a handler that blocks its event loop is logged and taken over, and its late outcome is refused', async (test) => {
    const { all, until, events, stderr, release, enqueue } = await startCluster(
      test,
      '--job.worker-timeout=5s',
    )
    await enqueue('block', 'one')
    await until(() => all('block').length === 2)
    const [first, second] = all('block') as [ProcessEvent, ProcessEvent]
    assert.ok(first.from !== second.from && second.token > first.token)
    assert.ok(
      events
        .slice(events.indexOf(first), events.indexOf(second))
        .some(({ what, from }) => what === 'tick' && from === second.from),
    )
    release()
    await until(() =>
      /a handler may block its event loop[^]*refused the outcome of a run/.test(stderr()),
    )
    await until(() =>
      all('tick').some(({ from, token }) => from === first.from && token > second.token),
    )
  })
})
