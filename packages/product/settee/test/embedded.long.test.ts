import { test } from 'node:test'
import { checkMoveAfterKill, createDatabase } from './support/embedded-move.ts'

test('after a kill, settee server finishes the pending work in PostgreSQL, and only SETTEE_URL changes', async (t) =>
  checkMoveAfterKill(t, await createDatabase(t)))
