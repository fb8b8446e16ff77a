/** Reads the options of every call that can start a workflow. */
import { checkOptionNames, type OptionNames } from '@settee/kit/internal'
import type { EnqueueOptions } from '@settee/scheduler/internal'
import { findNewIdProblem } from '@settee/scheduler/internal/durable'
import { jobError } from '@settee/scheduler/internal/long-history'
import { workflowError } from '../errors.ts'
import type { WorkflowRunOptions, WorkflowStartOptions } from './client-types.ts'

export interface StartSettings {
  /** The options that a workflow shares with a job. */
  readonly enqueue: EnqueueOptions
}

export const runOptionNames: OptionNames<WorkflowRunOptions> = {
  priority: true,
}
const optionNames: OptionNames<WorkflowStartOptions> = {
  id: true,
  delayMs: true,
  at: true,
  ...runOptionNames,
}
const unknownOption = (message: string): Error => jobError('SETTEE_JOB_BAD_OPTION', message)

export function readStartOptions(options: WorkflowStartOptions = {}): StartSettings {
  checkOptionNames('start()', options, optionNames, unknownOption)
  const problem = findNewIdProblem(options.id)
  if (problem !== undefined)
    throw workflowError('SETTEE_WORKFLOW_BAD_OPTION', problem, { status: 400 })
  return { enqueue: options }
}
