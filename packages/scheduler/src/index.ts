export { jobErrors, type JobErrorCode } from './errors.ts'
