/** How ids map to partitions, for the tests of other packages. Nothing here is promised to users. */
export { emptyLayout, growTable } from './core/partitions/layout.ts'
export { slotOf } from './protocol/partition-map.ts'
