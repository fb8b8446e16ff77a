/** For the shards of `dbproxy` and the simulation of this repository. Not a stable API. */
export type { Ending, XaBranch, XaDatabase, XaWork } from './database.ts'
export { createFinishedCheck, keepSuccess, limitsOf } from './environment.ts'
export { createAlias } from './identifier.ts'
export { Errno, MysqlDatabase } from './mysql/database.ts'
export { PostgresDatabase } from './postgres/database.ts'
export { XaResource } from './resource.ts'
