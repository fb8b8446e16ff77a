/** What a module's `cli.ts` needs: the contract with the command line, and terminal input and output. */
export { onStopSignal } from '../stop-signals.ts'
export { formatArchiveStatus, readTimeRange } from './archive-status.ts'
export {
  defineCommand,
  type ApiClient,
  type Command,
  type CommandContext,
  type CompleteRequests,
  type Fields,
  type LoadCli,
  type MethodCommand,
  type ModuleCli,
  type ParsedCommand,
  type UnparsedCommand,
} from './contract.ts'
export { cliError, cliErrors, usageError } from './errors.ts'
export {
  describeOmitted,
  formatAge,
  formatBytes,
  formatInstant,
  formatLabel,
  formatMs,
  formatPairs,
  paragraphs,
  quoteArgument,
  quoteName,
  readInstant,
  renderKeyChanges,
  section,
} from './format.ts'
export { readInputLine } from './input.ts'
export { booleanOption, changeOptions, connectionOptions } from './options.ts'
export { renderAnswer, renderFields } from './render-answer.ts'
export { renderTable, type TableLayout } from './render-table.ts'
export { defineShowCommand, type ShowCommand } from './show-command.ts'
export { formatTable, widthOf } from './table.ts'
export {
  handleOutputErrors,
  lineWidth,
  onInterrupt,
  print,
  printError,
  printJson,
  printRed,
  write,
} from './terminal.ts'
