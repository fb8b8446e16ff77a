/** Drives workflow histories in the core, and has a scenario for their stored formats. */
import { callName } from '../../../src/core/call-ids.ts'
import type { Content } from '../../../src/core/commands.ts'
import { historyResults, type HistoryResult } from '../../../src/histories/core/commands.ts'
import { stageKeyOf } from '../../../src/histories/core/staging.ts'
import type { Firing, ShardRun } from '../../../src/core/state.ts'
import { Core, emptyCheckpoint } from './core.ts'

const job = 'workflow:w@1'
const limits = { maxUnseen: 9, maxLength: 900 }

/** Applies each command and effect of workflow histories, and leaves every kind of item. */
export function liveWithWorkflows(): Core {
  const core = new Core()
  const stage = (id: string, ...texts: string[]): string => {
    const items = texts.map((text) => ({ at: 7, text }))
    core.apply('stage', { stageKey: stageKeyOf(job, id), from: 0, items, expiresAt: 9000 })
    return stageKeyOf(job, id)
  }
  core.define(job)
  const signal = { signalId: 's', text: 'é', isAction: false, limits }
  const origin = { job, cause: 'call', key: 'a', payload: '[1]', trace: 't', at: 0 } as const
  core.apply('launch', { ...origin, priority: 2, signal })
  core.apply('post', { job, key: 'a', signal: { ...signal, signalId: 't', isAction: true } })
  const { offset: run, token } = core.start(core.state.firings.get(1)!)
  // prettier-ignore
  const effects: Content<'append'>['effects'] = [
    { kind: 'start', tag: 'c', job, id: 'b', payload: '[2]', trace: '', isDetached: false },
    { kind: 'signal', tag: 'd', job, id: 'b', signalId: 'u', text: 'v', isAction: false },
    { kind: 'refuse', reply: { tag: 'e', kind: 'denied', result: 'no' } },
    { kind: 'continue', job, payload: '[3]', stageKey: stage('k', 'é'), carriedCount: 1, carryFrom: 2 },
  ]
  const progress = { seen: 2, wakeAt: 0, problemJson: '', summary: 'sum', result: undefined }
  core.apply('append', { run, token, from: 0, entries: ['x'], ...progress, effects, limits })
  core.cancel(core.state.firings.get(2)!)
  // prettier-ignore
  core.apply('reopen', {
    job, key: 'b', previousId: 2, generation: 0, parent: { job, id: 'a' }, summary: 'm',
    stageKey: stage('r', '[2]', 'y', 'v'), entryCount: 1, signalCount: 1, signalId: 'w', text: 'go',
  })
  core.cancel(core.state.firings.get(4)!)
  core.apply('unstage', { stageKey: stage('gone', 'z') })
  stage('kept', 'z')
  return core
}

/** A core that has the job of a workflow. */
export class HistoryCore extends Core {
  readonly job = this.define(job)

  launch(key: string, payload = '[1]', more: Partial<Content<'launch'>> = {}): HistoryResult {
    const origin = { job, cause: 'call', key, payload, trace: '', at: 0, priority: 0 } as const
    return historyResults[this.apply('launch', { ...origin, signal: undefined, ...more })]!
  }

  find(key: string): Firing {
    return this.state.durables.get(callName(job, key))!
  }

  post(key: string, signalId: string, text: string): HistoryResult {
    const signal = { signalId, text, isAction: false, limits }
    return historyResults[this.apply('post', { job, key, signal })]!
  }

  append({ offset: run, token }: ShardRun, more: Partial<Content<'append'>>): void {
    const unchanged = { ...emptyCheckpoint, summary: undefined, result: undefined, effects: [] }
    this.apply('append', { run, token, ...unchanged, limits, ...more })
  }
}
