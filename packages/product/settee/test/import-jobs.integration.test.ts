/** `settee job import` as a process, between a real MariaDB and a control plane. */
import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { startMariadb } from '@settee/databases/mariadb'
import { schedulerOf } from '@settee/scheduler/internal/module'
import type { Imported } from '@settee/scheduler/internal/xxl-import'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createConnection } from 'mysql2/promise'
import { runSettee } from './process.ts'

const tablesOf = (database: string, when: string) => `CREATE DATABASE ${database}; USE ${database};
  CREATE TABLE xxl_job_group (id INT, app_name VARCHAR(64), address_type TINYINT);
  INSERT INTO xxl_job_group VALUES (1, 'billing', 0);
  CREATE TABLE xxl_job_info (id INT, job_group INT DEFAULT 1, update_time DATETIME, ${when},
    executor_route_strategy VARCHAR(50) DEFAULT 'FIRST', executor_handler VARCHAR(255), executor_param TEXT,
    executor_block_strategy VARCHAR(50), executor_timeout INT DEFAULT 0, executor_fail_retry_count INT DEFAULT 2,
    glue_type VARCHAR(50) DEFAULT 'BEAN', child_jobid VARCHAR(255), trigger_status TINYINT DEFAULT 1,
    trigger_next_time BIGINT DEFAULT 0);`

// Some dumps spell tables and columns in upper case.
const contents = `${tablesOf('UNTIL22', 'job_cron VARCHAR(128)').toUpperCase()}
  INSERT INTO XXL_JOB_INFO (id, executor_handler, job_cron) VALUES (1, 'pay', '0 0 3 * * ? *');
  ${tablesOf('since23', 'schedule_type VARCHAR(50), schedule_conf VARCHAR(128), misfire_strategy VARCHAR(50)')}
  INSERT INTO xxl_job_info
    (id, executor_handler, schedule_type, schedule_conf, executor_param, child_jobid, trigger_status, glue_type) VALUES
    (1, 'pay', 'CRON', '0 0 2 * * ?', 'city=上海', '2,4', 1, 'BEAN'), (2, 'mail', 'NONE', NULL, NULL, NULL, 0, 'BEAN'),
    (3, 'poll', 'FIX_RATE', '30', '', '', 0, 'BEAN'), (4, '', 'NONE', '', '', '', 0, 'GLUE_SHELL');`

test('XXL-Job jobs are imported paused, only once however often the import runs, and without the password', async () => {
  await using stack = new AsyncDisposableStack()
  const server = stack.adopt(await startMariadb(), (one) => one.stop())
  const sql = stack.adopt(
    await createConnection({ uri: server.url, multipleStatements: true }),
    (one) => one.end(),
  )
  const plane = await startControlPlane(stack, createControlPlane(), { argv: ['--log.level=off'] })
  await sql.query(contents)
  const { url } = plane
  const { jobs } = schedulerOf(plane.context).state
  const run = async (database: string, flags: string, cwd = '.') => {
    const words = [
      new URL(database, server.url).href,
      `--url=${url}`,
      '--by=ada',
      ...flags.split(' '),
    ]
    const ended = await runSettee(['job', 'import', ...words], { cwd })
    assert.ok(!JSON.stringify(ended).includes(server.password))
    return ended
  }
  const zone = '--time-zone=Asia/Shanghai'
  const bring = async (flags: string) => {
    const imported = JSON.parse((await run('since23', `${zone} ${flags}`)).stdout) as Imported[]
    return imported.map(({ outcome }) => outcome).join(' ')
  }
  const paused = () => [...jobs.values()].filter(({ isPaused }) => isPaused).map(({ name }) => name)

  assert.match((await run('since23', '--start')).stderr, /--time-zone/)
  assert.match((await run('mysql', zone)).stderr, /cannot be read: .*xxl_job_info/)
  const dry = await run('since23', `${zone} --dry-run`)
  assert.match(dry.stdout, /xxl-1-pay +added +paused +\[1\] \[2\].*xxl-4-script +refused.*GLUE/s)
  assert.deepEqual([dry.code, jobs.size], [1, 0])

  assert.equal(await bring('--json'), 'added added added refused')
  assert.deepEqual(paused(), ['xxl-1-pay', 'xxl-2-mail', 'xxl-3-poll'])
  assert.partialDeepStrictEqual(jobs.get('xxl-1-pay'), {
    version: 1,
    payload: '"city=上海"',
    timing: { cron: '0 0 2 * * ?', timeZone: 'Asia/Shanghai' },
    policy: { app: 'billing', handler: 'pay', maxAttempts: 3, next: ['xxl-2-mail'] },
  })
  await sql.query("UPDATE xxl_job_info SET executor_handler = 'renamed' WHERE id = 1")
  assert.equal(await bring('--json'), 'kept same same refused')
  assert.equal(await bring('--json --overwrite --start'), 'overwritten same same refused')
  assert.deepEqual([paused(), jobs.get('xxl-1-pay')!.policy.handler], [['xxl-3-poll'], 'renamed'])

  // A project that has the `mariadb` driver installed.
  const path = createTemporaryFolder(stack)
  mkdirSync(join(path, 'node_modules'))
  symlinkSync(
    join(import.meta.dirname, '../../../../node_modules/mariadb'),
    join(path, 'node_modules/mariadb'),
  )
  assert.partialDeepStrictEqual(await run('UNTIL22', `${zone} --prefix=old`, path), {
    code: 0,
    stderr: '',
  })
  assert.equal(jobs.get('old-1-pay')!.timing.cron, '0 0 3 * * ? *')
  const changes = await (await fetch(`${url}/api/v1/system/changes`)).text()
  assert.ok(
    changes.includes(String.raw`added job \"old-1-pay\"`) && !changes.includes(server.password),
  )
})
