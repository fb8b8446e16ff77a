/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { defineQueueSettings } from './client/link.ts'
export { toStoredTopic } from './protocol/topic-name.ts'
