/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { jobLimits, orchestrateOptionNames } from './client/orchestrate.ts'
export { findDefinitionProblem } from './client/define.ts'
