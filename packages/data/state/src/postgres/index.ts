/** The connections to PostgreSQL, for the runtime's bindings. Nothing here is promised to users. */
export { parsePostgresAddress } from './address.ts'
export { PostgresPool } from './pool.ts'
