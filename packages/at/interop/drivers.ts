/** `npm run interop -- drivers`: the drivers' own tests, with AT mode around them. */
import type { Suite } from '@settee/interop/part'

export const needsClones = true
export const runsInTurn = true
export const timeoutMinutes = 60

export const parts: Suite['parts'] = {
  'node-postgres': () => import('./drivers/node-postgres-part.ts'),
  mysql2: () => import('./drivers/mysql2-part.ts'),
  postgres: () => import('./drivers/postgres-part.ts'),
  'kysely-postgres': () => import('./drivers/kysely-postgres-part.ts'),
  'kysely-mariadb': () => import('./drivers/kysely-mariadb-part.ts'),
}
