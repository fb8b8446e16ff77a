/** Erases the ended firing of the long scenario. */
import { applyRecord } from '../../../src/core/apply.ts'
import type { JournalRecord } from '../../../src/core/commands.ts'
import { liveWithWorkflows } from './histories.ts'

export function eraseRecord(name: string, firing: number): JournalRecord {
  const remains = { entries: ['e'], signals: [{ at: 5, text: 's' }], summary: 'm', result: 'r' }
  const content = { name, firing, endedAt: 7, remains }
  return { at: 1000, steadyMs: 50, commands: [{ kind: 'erase', content }] }
}

export function liveErased() {
  const { state } = liveWithWorkflows()
  const record = eraseRecord('workflow:w@/b', 4)
  applyRecord(state, record)
  return { state, records: [record] }
}
