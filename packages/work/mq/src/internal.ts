/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { toStoredTopic } from './protocol/topic-name.ts'
