/** What `settee tx check --tables` and `settee tx capture` read from a catalog. Not a stable API. */
export { listMysqlTables } from './mysql/table-support.ts'
export { buildCaptureSql, removeCaptureSql } from './postgres/capture/migration.ts'
export { listPostgresTables } from './postgres/table-support.ts'
export type { TableSupport } from './table-support.ts'
export { checkMysqlUndoTable, checkPostgresUndoTable } from './undo-table-check.ts'
