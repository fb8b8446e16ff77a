/** The parts that version 2 of the snapshot adds for long histories. */
import { flag, list, struct, text, uint } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter } from '@settee/kit/internal/fields'
import { longSignals, longText } from '../protocol/long-fields.ts'
import { callName } from './call-ids.ts'
import { parentField } from './long-commands.ts'
import { longStateOf, makeLong, type LongFiring, type LongHistory } from './long-history.ts'
import { stage } from './staging.ts'
import type { Firing, State } from './state.ts'

// prettier-ignore
const memory = struct<Omit<LongHistory, 'rows'>>({
  entries: list(longText), signals: longSignals, signalIds: list(uint), entriesLength: uint, signalsLength: uint,
  seen: uint, wakeAt: uint, problemJson: longText, summary: longText, result: longText, generation: uint,
  parent: parentField, isContinued: flag, isTrimmed: flag, replyTag: text, inputHash: uint, sizeBytes: uint,
  lastFrom: uint, lastEffectCount: uint,
})

const longState = struct({
  omittedAt: uint,
  staged: list(struct({ stageKey: text, expiresAt: uint, items: longSignals })),
  /** The keys in `State.durables`. */
  largeResults: list(text),
  erasures: list(struct({ name: text, at: uint })),
})

export function writeLongFiring(writer: FieldWriter, firing: LongFiring): void {
  longText.write(writer, firing.payload)
  memory.write(writer, firing.memory)
}

export function readLongFiring(reader: FieldReader, firing: Firing): void {
  firing.payload = longText.read(reader)
  makeLong(firing, memory.read(reader))
}

export function writeLongState(writer: FieldWriter, state: State): void {
  const { omittedAt, staged, largeResults, erasures } = longStateOf(state)
  longState.write(writer, {
    omittedAt,
    staged: Array.from(staged, ([stageKey, one]) => ({ stageKey, ...one })),
    largeResults: Array.from(largeResults, ({ job, key }) => callName(job.name, key)),
    erasures: Array.from(erasures, ([name, at]) => ({ name, at })),
  })
}

/** Call this after the firings were restored. */
export function readLongState(reader: FieldReader, state: State): void {
  const { omittedAt, staged, largeResults, erasures } = longState.read(reader)
  const long = longStateOf(state)
  long.omittedAt = omittedAt
  for (const one of staged) stage(state, { ...one, from: 0 })
  for (const { name, at } of erasures) long.erasures.set(name, at)
  for (const name of largeResults) long.largeResults.add(state.durables.get(name)!)
}
