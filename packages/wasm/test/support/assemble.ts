/** The assembler, for the modules of this package's tests. */
export { assemble } from '@settee/test-support/assemble'
