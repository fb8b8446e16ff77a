/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export type { DeclaredOptions, HandlerFor, OptionName } from './client/schedule.ts'
export { exchanges, protocol } from './protocol/frames.ts'
