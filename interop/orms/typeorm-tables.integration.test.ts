import { DataSource, EntitySchema } from 'typeorm'
import { typeormTables } from '@settee/at/orm'
import { allTables, testTables, urlOf } from './tables.ts'

testTables('synchronize of TypeORM', async (dialect, database) => {
  const entities = typeormTables(dialect, allTables).map((table) => new EntitySchema(table))
  const source = new DataSource({ type: dialect, url: urlOf(dialect, database), entities })
  await source.initialize()
  try {
    const { upQueries } = await source.driver.createSchemaBuilder().log()
    await source.synchronize()
    return upQueries.map(({ query }) => query).join('\n')
  } finally {
    await source.destroy()
  }
})
