/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { FileCache } from './cache/file-cache.ts'
export { createVersionedLayout, flatLayout } from './cache/layouts.ts'
export { nameAddressSettings } from './name-flags.ts'
export { openTokens, tokenSettings } from './tokens.ts'
export { readConfig, startOptionsOf } from './app.ts'
