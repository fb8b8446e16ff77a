/** Overlapping instances whose control plane has a schema in the application's database. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { postgresUndoLogDdl } from '@settee/at/postgres'
import { startPostgres } from '@settee/databases/postgres'
import { onCleanUp } from '@settee/test-support/owner'
import pg from 'pg'
import { Deployment, type Instance } from './overlapping-instances.ts'

export const schema = 'settee_system'

export interface SharedSite {
  readonly url: string
  readonly deployment: Deployment
  /** Returns the first column. */
  readonly query: (text: string) => Promise<unknown[]>
}

/** Starts a server of its own, because tests change roles. */
export async function createSite(t: TestContext, instances = 'takeover'): Promise<SharedSite> {
  const database = await startPostgres()
  onCleanUp(t, () => database.stop())
  const { url } = database
  const client = new pg.Client(url)
  await client.connect()
  onCleanUp(t, () => client.end())
  await client.query(`${postgresUndoLogDdl()}; CREATE TABLE account (id text PRIMARY KEY, cents int);
    INSERT INTO account VALUES ('accepted', 100), ('declined', 100)`)
  return {
    url,
    deployment: new Deployment(t, url, { schema, instances, 'cluster.accept-risks': 'unflushed' }),
    query: async (text) =>
      (await client.query({ text, rowMode: 'array' })).rows?.map(([one]) => one),
  }
}

export async function checkNoIncidents({ url }: Instance): Promise<void> {
  const response = await fetch(`${url}/api/v1/system/incidents`)
  assert.deepEqual(await response.json(), [])
}
