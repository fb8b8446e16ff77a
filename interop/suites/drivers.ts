/** `npm run interop -- drivers`: the drivers' own tests, with AT mode around them. */
import type { Suite } from '@settee/interop/suite'

export const runsInTurn = true
export const timeoutMinutes = 60

export const testSets: Suite['testSets'] = {
  'node-postgres': () => import('./drivers/node-postgres-suite.ts'),
  mysql2: () => import('./drivers/mysql2-suite.ts'),
  postgres: () => import('./drivers/postgres-suite.ts'),
  'kysely-postgres': () => import('./drivers/kysely-postgres-suite.ts'),
  'kysely-mariadb': () => import('./drivers/kysely-mariadb-suite.ts'),
}
