/**
 * Parses the history of a workflow for operators. The console repeats its requests every second, so
 * a history that was parsed recently is only extended.
 */
import { setImmediate as turn } from 'node:timers/promises'
import { findEnded, findInstance } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { messageOf, remember } from '@settee/kit/internal'
import { formatJobName, callName, type Firing } from '@settee/scheduler/internal/module'
import { readEntry, type Signal } from '../core/entries.ts'
import { History } from '../core/history.ts'
import { workflowError } from '../errors.ts'
import { readSignal } from '../values.ts'

export interface Recording {
  readonly payload: string
  readonly history: History
  readonly signals: Signal[]
}

export interface RunSelector {
  readonly workflow: string
  readonly id: string
  readonly generation?: number | undefined
  readonly run?: number | undefined
  readonly runNumber?: number | undefined
}

const maxCachedCount = 16
const entriesPerTurn = 2000
/** A history with this many entries, read from a table or the archive, is shown again for a while. */
const reuse = { minEntryCount: 5000, maxAgeMs: 10_000 }

const recordings = new WeakMap<Instances, Recordings>()

export function recordingsOf(instances: Instances): Recordings {
  if (!recordings.has(instances)) recordings.set(instances, new Recordings(instances))
  return recordings.get(instances)!
}

export class Recordings {
  readonly #instances: Instances
  /** By the id of the firing. The garbage collector may drop them, because they can be large. */
  readonly #cache = new Map<number, WeakRef<Recording & { lastEntry?: string | undefined }>>()

  #lastLarge: { key: string; firing: WeakRef<Firing>; untilMs: number } | undefined

  constructor(instances: Instances) {
    this.#instances = instances
  }

  /** Finds a run with its history, by default the latest. */
  async find({ workflow, id, generation, run, runNumber }: RunSelector): Promise<Firing> {
    const firing = await findInstance(this.#instances, workflow, id, { generation, run, runNumber })
    if (firing.history!.isTrimmed !== true) return firing
    const query = {
      name: '',
      id,
      limit: 1,
      isOnlyPage: true,
      needsHistory: true,
      acceptsEnded: (one: Firing) => one.id === firing.id,
    }
    return (await findEnded(this.#instances, query, [])).items[0] ?? firing
  }

  /** Like {@link find}, for display. A workflow that wakes or is retried is always read again. */
  async findRecent(selector: RunSelector): Promise<Firing> {
    const { state, clock } = this.#instances.monitor.scheduler
    const { workflow, id, generation, run, runNumber } = selector
    const resident = state.durables.get(callName(formatJobName('workflow', workflow), id))
    const key = JSON.stringify([workflow, id, generation, run, runNumber, resident?.id])
    const last = this.#lastLarge
    const recent = last?.key === key && clock.monotonic() < last.untilMs && last.firing.deref()
    if (recent) return recent
    const firing = await this.find(selector)
    if (firing !== resident && firing.history!.entries.length >= reuse.minEntryCount)
      this.#lastLarge = {
        key,
        firing: new WeakRef(firing),
        untilMs: clock.monotonic() + reuse.maxAgeMs,
      }
    return firing
  }

  /** @throws SETTEE_WORKFLOW_CONFLICT if an entry is unreadable, because a part would mislead. */
  async read(firing: Firing): Promise<Recording> {
    const { durables } = this.#instances.monitor.scheduler
    const { payload, entries, signals } = await durables.readHistory(firing)
    const cached = this.#cache.get(firing.id)?.deref()
    // An erasure replaces the history of an ended firing.
    const isPrefix =
      cached?.payload === payload && entries[cached.history.entryCount - 1] === cached.lastEntry
    const recording = isPrefix
      ? cached
      : { payload, history: new History(), signals: [], lastEntry: undefined }
    const { history } = recording
    remember(this.#cache, maxCachedCount, firing.id, new WeakRef(recording))
    try {
      // A concurrent request may extend the same history while this one yields.
      while (history.entryCount < entries.length) {
        const text = entries[history.entryCount]!
        history.add(readEntry(text))
        recording.lastEntry = text
        if (history.entryCount % entriesPerTurn === 0) await turn()
      }
    } catch (cause) {
      this.#cache.delete(firing.id)
      const message = `entry ${history.entryCount + 1} of the history cannot be read: ${messageOf(cause)}`
      throw workflowError('SETTEE_WORKFLOW_CONFLICT', message, { cause })
    }
    for (const signal of signals.slice(recording.signals.length))
      recording.signals.push(readSignal(signal))
    return recording
  }
}
