export type {
  CallOptions,
  Codec,
  GroupOptions,
  GroupStatus,
  MemberChange,
  MemberStatus,
  RaftGroup,
  RaftNode,
  StateMachine,
} from './node/types.ts'
export { raftErrors } from './errors.ts'
export { bytesCodec, jsonCodec } from './node/codecs.ts'
export type { RaftNodeOptions } from './node/options.ts'
export type { NetworkOptions, TlsOptions } from './transport/options.ts'
export {
  beginFrame,
  dialService,
  endFrame,
  sendLimitOf,
  type ServiceOptions,
} from './transport/service-client.ts'
export { parseRaftUrl, type RaftUrl } from './transport/url.ts'
export { startRaftNode } from './node/start.ts'
export { readStoredGroup, type StoredGroupData } from './storage/read-group.ts'
