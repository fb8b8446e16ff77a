export type * from './node/types.ts'
export { raftErrors } from './errors.ts'
