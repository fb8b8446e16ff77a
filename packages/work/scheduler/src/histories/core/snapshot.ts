/** The parts that version 2 of the snapshot adds for workflow histories. */
import { flag, list, struct, text, uint } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter } from '@settee/kit/internal/fields'
import { largeSignals, largeText } from '../protocol/fields.ts'
import { callName } from '../../core/call-ids.ts'
import { parentField } from './commands.ts'
import {
  historyStateOf,
  makeWorkflow,
  type WorkflowFiring,
  type WorkflowHistory,
} from './history.ts'
import { stage } from './staging.ts'
import type { Firing, State } from '../../core/state.ts'

// prettier-ignore
const history = struct<Omit<WorkflowHistory, 'rows'>>({
  entries: list(largeText), signals: largeSignals, signalIds: list(uint), entriesLength: uint, signalsLength: uint,
  seen: uint, wakeAt: uint, problemJson: largeText, summary: largeText, result: largeText, generation: uint,
  parent: parentField, isContinued: flag, isTrimmed: flag, replyTag: text, inputHash: uint, sizeBytes: uint,
  lastFrom: uint, lastEffectCount: uint,
})

const historyState = struct({
  omittedAt: uint,
  staged: list(struct({ stageKey: text, expiresAt: uint, items: largeSignals })),
  /** The keys in `State.durables`. */
  largeResults: list(text),
  erasures: list(struct({ name: text, at: uint })),
})

export function writeWorkflowFiring(writer: FieldWriter, firing: WorkflowFiring): void {
  largeText.write(writer, firing.payload)
  history.write(writer, firing.history)
}

export function readWorkflowFiring(reader: FieldReader, firing: Firing): void {
  firing.payload = largeText.read(reader)
  makeWorkflow(firing, history.read(reader))
}

export function writeHistoryState(writer: FieldWriter, state: State): void {
  const { omittedAt, staged, largeResults, erasures } = historyStateOf(state)
  historyState.write(writer, {
    omittedAt,
    staged: Array.from(staged, ([stageKey, one]) => ({ stageKey, ...one })),
    largeResults: Array.from(largeResults, ({ job, key }) => callName(job.name, key)),
    erasures: Array.from(erasures, ([name, at]) => ({ name, at })),
  })
}

/** Call this after the firings were restored. */
export function readHistoryState(reader: FieldReader, state: State): void {
  const { omittedAt, staged, largeResults, erasures } = historyState.read(reader)
  const histories = historyStateOf(state)
  histories.omittedAt = omittedAt
  for (const one of staged) stage(state, { ...one, from: 0 })
  for (const { name, at } of erasures) histories.erasures.set(name, at)
  for (const name of largeResults) histories.largeResults.add(state.durables.get(name)!)
}
