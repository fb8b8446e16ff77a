export type * from './node/types.ts'
export { raftErrors } from './errors.ts'
export { bytesCodec, jsonCodec } from './node/codecs.ts'
export type { RaftNodeOptions } from './node/options.ts'
