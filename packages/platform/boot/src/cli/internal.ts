/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { formatErasure } from './archive-status.ts'
export { restrictOutputFile } from './terminal.ts'
export { confirmBulkAction, confirmOptions, confirmSelection } from './confirm.ts'
