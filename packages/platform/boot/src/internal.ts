/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { FileCache } from './cache/file-cache.ts'
export { createVersionedLayout, flatLayout } from './cache/layouts.ts'
export { nameAddressSettings } from './name-flags.ts'
export { tokenSettings } from './token-settings.ts'
export { openTokens } from './tokens.ts'
export { readConfig, startOptionsOf } from './app.ts'
export { tokenRefusals } from './choose-node.ts'
