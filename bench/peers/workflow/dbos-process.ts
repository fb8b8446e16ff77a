/** DBOS on a PostgreSQL that flushes. A direct call of the workflow is cheaper than a queue. */
import { DBOS } from '@dbos-inc/dbos-sdk'
import { startPostgres } from '@settee/databases/postgres'
import pg from 'pg'
import { serveApplication, stack, step } from '../../suites/workflow/application.ts'
import { versionOfPeer } from './versions.ts'

/** Autovacuum stays on, because it also gives the planner its statistics. */
const args = ['--fsync=on', '--max_wal_size=4GB', '--shared_buffers=256MB']
const { url, pid } = stack.adopt(await startPostgres({ args }), (one) => one.stop())
const observer = stack.adopt(new pg.Client(url), (one) => one.end())
await observer.connect()

async function readSetting(name: string): Promise<string> {
  const { rows } = await observer.query<{ value: string }>('select current_setting($1) as value', [
    name,
  ])
  return rows[0]!.value
}

for (const name of ['fsync', 'synchronous_commit'])
  if ((await readSetting(name)) !== 'on') throw new Error(`PostgreSQL's ${name} is not on`)

const first = DBOS.registerStep((value: number) => step(value), { name: 'first' })
const second = DBOS.registerStep((value: number) => step(value), { name: 'second' })
const third = DBOS.registerStep((value: number) => step(value), { name: 'third' })
const run = DBOS.registerWorkflow(
  async (input: number) => third(await second(await first(input))),
  {
    name: 'three',
  },
)
DBOS.setConfig({
  name: 'bench',
  systemDatabaseUrl: url,
  enableOTLP: false,
  tracingEnabled: false,
  logLevel: 'warn',
})
await DBOS.launch()
stack.defer(() => DBOS.shutdown())

serveApplication({
  version: `${versionOfPeer('@dbos-inc/dbos-sdk')}, PostgreSQL ${await readSetting('server_version')}`,
  serverPid: pid,
  variants: [{ system: 'DBOS', run }],
})
