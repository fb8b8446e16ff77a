/** A scenario for the stored formats of eviction. */
import type { Head } from '../../../src/core/eviction/head.ts'
import { Core } from './core.ts'

const job = 'workflow:w@1'

// prettier-ignore
export const evictedHead: Head = {
  cause: 'call', key: 'a', scheduledAt: 9000, priority: 2, trace: 't', payloadLength: 3, entryCount: 2, signalCount: 1,
  history: { signalIds: [77], entriesLength: 4, signalsLength: 101, seen: 1, wakeAt: 8000 },
  workflow: {
    summary: 'sum', result: '', generation: 1, parent: { job, id: 'p' }, replyTag: 'r', inputHash: 5, sizeBytes: 160,
    lastFrom: 1, lastEffectCount: 0,
  },
}

/** Applies each command of eviction, and leaves a stub with an inbox and a firing with rows. */
export function liveEvicted(): Core {
  const core = new Core()
  core.define(job)
  const launch = (key: string, at: number): void => {
    const origin = { job, cause: 'call', key, payload: '[1]', trace: 't', at } as const
    core.apply('launch', { ...origin, priority: 2, signal: undefined })
  }
  const row = { dueAt: 9000, entryCount: 0, signalCount: 0, write: 2 ** 50, checksum: 7 }
  for (const [i, key] of ['a', 'b'].entries()) {
    launch(key, 9000)
    core.apply('evict', { firing: i + 1, ...row, previousWrite: 0 })
  }
  const target = { job, firing: 1, write: row.write }
  core.apply('wake', { ...target, head: evictedHead, payload: '' })
  const rest = { entryEnd: 2, entries: ['é'], signalEnd: 1, signals: [{ at: 5, text: 's' }] }
  core.apply('refill', { ...target, ...rest, payload: undefined })
  launch('c', 0)
  const { offset: run, token } = core.start(core.state.firings.get(3)!)
  // prettier-ignore
  core.apply('append', {
    run, token, from: 0, entries: ['x'], seen: 0, wakeAt: 0, problemJson: '', summary: undefined, result: undefined,
    effects: [{ kind: 'signal', tag: 'd', job, id: 'b', signalId: 'u', text: 'v', isAction: false }],
    limits: { maxUnseen: 9, maxLength: 900 },
  })
  return core
}
