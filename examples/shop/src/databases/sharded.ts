/**
 * Spreads the orders over several databases of one PostgreSQL. The audit reads each shard directly.
 */
import { rules } from '../shards.ts'
import type { DatabaseEngine } from './engine.ts'
import { openPostgres } from './postgres.ts'

export async function openSharded(serverUrl: string): Promise<DatabaseEngine> {
  const shards: DatabaseEngine[] = []
  while (shards.length < rules.shards.length) shards.push(await openPostgres(serverUrl, ['order']))
  const { description, ddl } = shards[0]!
  return {
    description: `${shards.length} shards of ${description}`,
    dialect: 'postgres',
    ddl,
    urlOf: (name) => shards.map((shard) => shard.urlOf(name)).join(' '),
    query: async (name, sql) =>
      (await Promise.all(shards.map((one) => one.query(name, sql)))).flat(),
    async close() {
      for (const shard of shards) await shard.close()
    },
  }
}
