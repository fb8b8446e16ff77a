import { test } from 'node:test'
import { assertRunPasses } from './support/bounded-run.ts'

test('a bounded run on mixed passes its audit and ends with a JSON summary', () =>
  assertRunPasses(
    'mixed',
    /databases: order on PostgreSQL \d.*stock on MariaDB \d.*account on PostgreSQL \d/,
  ))
