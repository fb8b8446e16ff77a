/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { raftError, type RaftErrorCode } from './errors.ts'
export { parseClusterId } from './node/histories.ts'
export { readFolderOwner, useFolder, type RewritableFolder } from './node/rewrite.ts'
export { startRewritingNode } from './node/start.ts'
export type { ServiceClaim } from './transport/service-identity.ts'
export type { Dial } from './transport/network.ts'
export { dialServiceWith } from './transport/service-client.ts'
