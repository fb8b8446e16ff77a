/** The remoting clients of `@settee/rocketmq`, for the tests of `@settee/mq`. */
export { planCommit, requestCodes } from '../../../packages/work/rocketmq/test/support/internals.ts'
export { responseCodes } from '../../../packages/work/rocketmq/test/support/internals.ts'
export { join, visit } from '../../../packages/work/rocketmq/test/support/pulling-consumer.ts'
export { connectRemoting } from '../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
export type { RemotingClient } from '../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
