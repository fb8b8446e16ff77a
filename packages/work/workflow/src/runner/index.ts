/** The engine's two entry points: running a workflow's firing, and checking code against a history. */
import { problemWithFormat, type Problem } from '@settee/durable/internal/core'
import { HistoryChannel, runEngine, suspendUnreadable } from '@settee/durable/internal/runner'
import type { ChannelOptions, StepEnvironment } from '@settee/durable/internal/runner'
import { hash53, systemRandom } from '@settee/kit/internal'
import type { Attempt, StoredSignal } from '@settee/scheduler/internal/durable'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import { defaultLimits, type Limits } from '../core/limits.ts'
import { readSignal } from '../values.ts'
import { BacklogCache } from './backlog-cache.ts'
import { WorkflowEngine } from './engine.ts'
import { InstanceCache } from './instance-cache.ts'
import { Instance, type InstanceOptions } from './instance.ts'
import { restoreProgress } from './interruptions.ts'
import { StepCalls } from './step-calls.ts'

export interface RunnerOptions
  extends ChannelOptions, StepEnvironment, Pick<InstanceOptions, 'runs' | 'onMistake'> {
  readonly workflow: InternalWorkflow
  readonly isDraining: () => boolean
  /** The version of the application. */
  readonly release?: string
  /** For tests: fails a workflow whose function does something else when it runs again. */
  readonly replaysEveryStep?: boolean
  readonly limits?: Partial<Limits> | undefined
}

export interface StoredHistory {
  readonly id: string
  readonly generation: number
  readonly payload: string
  readonly entries: readonly string[]
  readonly signals: readonly StoredSignal[]
}

/** The returned function leaves the attempt's last checkpoint in `attempt.checkpoint`. */
export function createRunner(runnerOptions: RunnerOptions): (attempt: Attempt) => Promise<void> {
  const { workflow, clock, release = '', replaysEveryStep = false } = runnerOptions
  const code = hash53(release + String(workflow.run))
  const limits = { ...defaultLimits, ...runnerOptions.limits }
  const options = { ...runnerOptions, code, limits, replaysEveryStep }
  const cache = new InstanceCache(limits.minCachedEntries)
  const backlogs = new BacklogCache()
  const processRelease = { code, startedMs: clock.monotonic() }
  return async (attempt) => {
    const { firingId } = attempt.start.history!
    const channel = new HistoryChannel(options, attempt)
    const datedRelease = channel.dateRelease(processRelease)
    let instance: Instance
    try {
      const resumed = cache.has(firingId) ? await cache.resume(channel) : undefined
      instance = resumed ?? (await loadInstance(options, channel, backlogs))
    } catch (error) {
      attempt.checkpoint = suspendUnreadable(channel, error)
      return
    }
    if (instance.history.features.includes('progress'))
      await restoreProgress(instance.history, channel)
    instance.release = datedRelease
    const steps = new StepCalls(options, channel, datedRelease, instance)
    attempt.checkpoint = await runEngine(
      new WorkflowEngine(options, channel, instance, steps),
      channel,
    )
    if (instance.history.finish && attempt.checkpoint.effects?.at(-1)?.kind !== 'continue')
      backlogs.delete(attempt.start.key)
    // An attempt that runs ahead has no id of its firing.
    if (!channel.isAhead) cache.put(attempt.start.history!.firingId, instance)
  }
}

/** Returns what would stop `workflow` from continuing the history. Calls no step and stores nothing. */
export async function checkHistory(
  workflow: InternalWorkflow,
  { id, generation, payload, entries, signals }: StoredHistory,
): Promise<Problem | undefined> {
  const options = {
    workflow,
    random: systemRandom,
    limits: defaultLimits,
    replaysEveryStep: false,
    code: 0,
  }
  const instance = new Instance(options, { name: workflow.name, id, generation }, payload)
  instance.driver = { entryTime: 0, confirmedAt: 0, trace: '', log: () => {} }
  instance.addSignals(signals)
  try {
    await instance.load(entries)
  } catch (error) {
    return problemWithFormat(error)
  }
  // A failure after a pivot is the state of the workflow, and says nothing about the code.
  return instance.fault?.kind === 'step'
    ? undefined
    : (instance.fault ?? findLostCompensation(instance))
}

function findLostCompensation(instance: Instance): Problem | undefined {
  if (instance.history.finish !== undefined) return undefined
  for (const operation of instance.history.operations.values()) {
    const { key, begin, mayHaveEffect, isUndone } = operation
    if (!begin.hasCompensation || !mayHaveEffect || isUndone || instance.hasCompensation(operation))
      continue
    const message = `step "${key}" may have taken effect, but the code has no compensation for it any more`
    return { key, kind: 'mismatch', message }
  }
  return undefined
}

async function loadInstance(
  options: InstanceOptions,
  channel: HistoryChannel,
  backlogs: BacklogCache,
): Promise<Instance> {
  const { key: id, payload, history } = channel.attempt.start
  const identity = { name: options.workflow.name, id, generation: history!.generation }
  const { entries, signals } = await (backlogs.load(channel) ?? channel.load(0, 0))
  const instance = new Instance(options, identity, payload)
  instance.driver = channel
  for (const signal of signals) instance.addSignal('length' in signal ? signal : readSignal(signal))
  await instance.load(entries)
  return instance
}
