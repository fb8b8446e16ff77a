import { test } from 'node:test'
import { shareMysqlFamily } from '@settee/databases/shared'
import { onCleanUp } from '@settee/test-support/owner'
import { checkTakeover } from './support/overlapping-instances.ts'

test('on MySQL, an instance hands over, and returns if its successor fails', async (t) => {
  const database = await shareMysqlFamily()
  onCleanUp(t, () => database.stop())
  await checkTakeover(t, database.url)
})
