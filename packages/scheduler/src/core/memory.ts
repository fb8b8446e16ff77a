/** What a durable firing has beyond others; see protocol/durable.ts. */
import type { Letter } from '../protocol/durable.ts'
import type { Firing, State } from './state.ts'

export interface Memory {
  entries: readonly string[]
  signals: readonly Letter[]
  /** Characters of each. */
  entriesLength: number
  signalsLength: number
  /** Of its last checkpoint. */
  seen: number
  wakeAt: number
  trouble: string
}

export function memoryFor(job: string): Memory | undefined {
  if (!job.includes('@')) return undefined
  return {
    entries: [],
    signals: [],
    entriesLength: 0,
    signalsLength: 0,
    seen: 0,
    wakeAt: 0,
    trouble: '',
  }
}

/** People see and steer these through `@settee/saga`, and not as jobs. */
export function isSaga(job: string): boolean {
  return job.startsWith('saga:') && job.includes('@')
}

/** Names a call among all; without the version of its job. */
export function callName(job: string, key: string): string {
  const end = job.indexOf('@')
  return `${end < 0 ? job : job.slice(0, end + 1)}/${key}`
}

export function index({ durables }: State, firing: Firing): void {
  if (firing.memory !== undefined) durables.set(callName(firing.job.name, firing.key), firing)
}

export function unindex({ durables }: State, firing: Firing): void {
  if (firing.memory !== undefined) durables.delete(callName(firing.job.name, firing.key))
}

export function lengthOf({ memory }: Firing): number {
  return memory === undefined ? 0 : memory.entriesLength + memory.signalsLength
}

/** When one that is deferred fires. */
export function dueAtOf({ memory, scheduledAt }: Firing): number {
  return memory?.wakeAt || scheduledAt
}
