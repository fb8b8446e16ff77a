/** Refuses the writes that would escape a global transaction or a barrier. */
export { BarrierScope } from './barrier-scope.ts'
export { guardWrites } from './install.ts'
export { outsideTransactions } from './outside.ts'
export { createWrappedView, guardSqlitePool } from './sqlite.ts'
