export { checkBackup, type Summary } from './check.ts'
export { repairFolder, type FolderRepair } from './repair.ts'
export { restoreBackup } from './restore.ts'
export { takeOffline } from './take.ts'
