/** What the writers of release fixtures need to produce and inspect this package's stored data. */
export { decodeCommand } from '../../src/core/command-codec.ts'
