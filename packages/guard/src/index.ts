export { createGuard } from './create-guard.ts'
export { guardErrors } from './errors.ts'
export type { WrittenRules } from './rules.ts'
