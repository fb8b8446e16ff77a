export { runtimeErrors, type RuntimeErrorCode } from './errors.ts'
