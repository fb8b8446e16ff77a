/** What the commands of sagas and workflows share. */
export { importSource } from './import-source.ts'
export {
  describeEntry,
  describeOutcome,
  describeSearchable,
  describeStep,
  describeWait,
  describeWorkers,
  exitAfterOutput,
  renderDefinitions,
  renderFailure,
  renderLog,
  renderPage,
  renderStart,
} from './render.ts'
export { defineReportCommands } from './reports.ts'
