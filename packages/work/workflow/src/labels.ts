/** The English labels that workflows add to those of sagas, for the command line and the console. */
export const workflowLabels = {
  'status.cancelled': 'Cancelled',
  'status.terminated': 'Terminated',
  'status.continued': 'Continued as new',
  'status.halted': 'Stopped',
  'status.timedOut': 'Timed out',
} as const
