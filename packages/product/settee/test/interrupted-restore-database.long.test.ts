import { randomUUID } from 'node:crypto'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { interruptRestore } from './support/interrupted-restore.ts'

const database = await sharePostgres()
after(() => database.stop())

test('restore into a database', (t) =>
  interruptRestore(t, () => `${database.url}?cluster=${randomUUID()}`))
