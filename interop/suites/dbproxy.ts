/**
 * `npm run interop -- dbproxy`: runs real drivers, ORMs and dump programs through the sharding
 * proxy, on PostgreSQL and MySQL. Each must get the same results on one database and on three
 * shards.
 */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  postgres: async () => (await import('./dbproxy/run.ts')).partOf('postgres'),
  mysql: async () => (await import('./dbproxy/run.ts')).partOf('mysql'),
}
