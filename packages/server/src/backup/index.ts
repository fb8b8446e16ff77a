export { checkBackup, type Summary } from './format.ts'
export { restoreBackup } from './restore.ts'
export { takeOffline } from './take.ts'
