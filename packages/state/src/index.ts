export type { StateBackend, StoredValue, WriteOperation } from './backend.ts'
export { stateErrors, type StateErrorCode } from './errors.ts'
