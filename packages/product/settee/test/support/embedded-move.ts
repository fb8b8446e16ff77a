/** Moves an application from its embedded control plane to `settee server`, with pending work. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { consume, createApp, sagas, schedule } from '../../src/index.ts'
import { anyPorts } from '../process.ts'
import { callCommand } from './call-command.ts'
import { approved, invoice, notes, payout } from './embedded-shop.ts'

export async function startShop(
  t: TestContext,
  cwd: string,
  env: Readonly<Record<string, string>>,
) {
  const program = new URL('embedded-shop.ts', import.meta.url)
  const variables = {
    ...process.env,
    SETTEE_EMBEDDED_HTTP_PORT: '0',
    SETTEE_CONFIG_COPY_DIR: cwd,
    ...env,
  }
  const child = startNode(t, [program], { cwd, env: variables })
  const [, url, limit] = /ready (\S+) limit (\d+)/.exec(await child.waitFor(/limit \d+\n/))!
  return { process: child, url: url!, limit: Number(limit) }
}

function readDatabase(folder: string): object {
  using file = new DatabaseSync(join(folder, 'shop.sqlite'), { timeout: 60_000 })
  return {
    ...file.prepare('SELECT count, (SELECT count(*) FROM undo_log) AS undoLogs FROM stock').get(),
  }
}

export async function createDatabase(t: TestContext): Promise<string> {
  const database = await sharePostgres()
  onCleanUp(t, () => database.stop())
  return database.url
}

/** @param LOCATION `settee-data`, or the URL of a database. */
export async function checkMoveAfterKill(t: TestContext, LOCATION: string): Promise<void> {
  const folder = createTemporaryFolder(t)
  const before = await startShop(t, folder, { LOCATION, SEED: 'yes' })
  await before.process.waitFor(/seeded/)
  await callCommand(before.url, 'config set shop shop.limit=9')
  before.process.child.kill('SIGUSR2')
  await before.process.waitFor(/frozen/)
  await before.process.kill('SIGKILL')
  assert.deepEqual(readDatabase(folder), { count: 70, undoLogs: 1 })

  const journal = LOCATION === 'settee-data' ? [] : [`--journal=${LOCATION}`, '--cluster.port=0']
  const command = [commandFile, 'server', '--data=settee-data', ...anyPorts, ...journal]
  const server = startNode(t, command, { cwd: folder })
  const url = /console: (\S+)/.exec(await server.waitFor(/Ctrl-C/))![1]!
  await until(async () => (await fetch(`${url}/ready`)).ok)
  const after = await startShop(t, folder, { LOCATION, SETTEE_URL: url })
  assert.deepEqual([after.url, after.limit], [url, 9])

  // The transaction times out. Its xid has the port of the embedded coordinator.
  await until(() => JSON.stringify(readDatabase(folder)) === '{"count":100,"undoLogs":0}')
  const handled: string[] = []
  const worker = await createApp({ name: 'worker' })
    .use(consume(notes, (text) => void handled.push(text)))
    .use(schedule(invoice, {}, ({ payload }) => void handled.push(payload)))
    .start({ argv: [`--url=${url}`, '--log.level=error'] })
  onCleanUp(t, () => worker.stop())
  await sagas(worker.context).signal(payout, 'p1', approved, 'ada')
  assert.equal((await sagas(worker.context).result(payout, 'p1')).wire, 'paid by ada')
  await until(() => handled.length === 2)
  assert.deepEqual(handled.toSorted(), ['enqueued', 'sent'])
}
