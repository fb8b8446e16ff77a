/** Waiting, dead and ended jobs in the table, through a backup and a restore into a database. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { shareMysqlFamily, sharePostgres } from '@settee/databases/shared'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { createControlPlane } from '@settee/server'
import { restoreBackup } from '@settee/server/internal/backup'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { releaseHold } from '@settee/test-support/hold'
import { untilExit } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createApp, job, jobs, schedule } from '../src/index.ts'
import { download, evicting } from './support/evicted-work.ts'

const mail = job<string, string>('mail')
const settings = { ...evicting, 'job.max-open': 400, 'log.level': 'off' }
const range = (length: number) => Array.from({ length }, (_, i) => i)
const large = 'x'.repeat(3 * 2 ** 20)

async function connect(held: AsyncDisposableStack, url: string, handle: (text: string) => string) {
  const options = { maxAttempts: 1, workerConcurrency: 1 }
  const app = await createApp({ name: 'mailer' })
    .use(schedule(mail, options, ({ payload }) => handle(payload)))
    .start({ argv: [`--url=${url}`, '--log.level=off', '--observe.traces=false'] })
  held.defer(() => app.stop())
  return { ...jobs(app.context), stop: () => app.stop() }
}

for (const [name, share] of [
  ['PostgreSQL', sharePostgres],
  ['MySQL', shareMysqlFamily],
] as const) {
  test(`more jobs than memory holds move from a single server to ${name}, and continue`, async () => {
    await using held = new AsyncDisposableStack()
    const dir = createTemporaryFolder(untilExit)
    const database = held.adopt(await share(), (one) => one.stop())
    const argv = [`--data=${join(dir, 'single')}`]
    const single = await startControlPlane(held, createControlPlane(), { settings, argv })
    const first = await connect(held, listenerAddressOf(single), (text) =>
      text.startsWith('bad') ? assert.fail('no such user') : text,
    )
    await first.enqueue(mail, large, { id: 'done' })
    await Promise.all(range(40).map((i) => first.enqueue(mail, `bad ${i}`)))
    await until(async () => (await first.counts(mail)).dead === 40)
    await first.pause(mail)
    const waiting = range(300).map((i) => (i === 150 ? large : `good ${i}`))
    for (let from = 0; from < waiting.length; from += 50)
      await Promise.all(waiting.slice(from, from + 50).map((text) => first.enqueue(mail, text)))
    const { blocks, firings } = schedulerOf(single.context).state
    await until(() => blocks.ended.size === 1 && firings.size < 40)
    await first.stop()
    await download(single, join(dir, 'backup'))

    await restoreBackup(join(dir, 'backup'), join(dir, 'node'), database.url)
    const node = await startControlPlane(held, createControlPlane(), {
      settings,
      argv: [`--data=${join(dir, 'node')}`, `--journal=${database.url}`],
    })
    await releaseHold(node)
    const seen: string[] = []
    const second = await connect(held, listenerAddressOf(node), (text) => (seen.push(text), text))
    assert.ok((await second.result(mail, 'done')) === large)
    assert.partialDeepStrictEqual(await second.counts(mail), { waiting: 300, dead: 40 })
    await second.resume(mail)
    await until(() => seen.length === 300)
    assert.ok(waiting.every((text) => seen.includes(text)))
    assert.equal(await second.retry(mail, { status: 'dead' }), 40)
    await until(async () => (await second.counts(mail)).succeeded === 341)
  })
}
