/**
 * The whole state as bytes: format, counters, calendars, jobs, open and ended firings, recent calls.
 * Then follow the parts for workflow histories (since version 2), evicted firings (3) and partitions (4),
 * each only if its flag is set, the parts of snapshot-sections.ts (5), and the reports.
 */
import {
  bytes,
  flag,
  formatVersion,
  list,
  optional,
  struct,
  text,
  uint,
  type Field,
} from '@settee/kit/internal/fields'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { storedSignals } from '../protocol/durable.ts'
import { specFields } from './commands.ts'
import { readStubs, refersToRows, writeStubs } from './eviction/snapshot.ts'
import { addRows, storedRows, withoutRows } from './eviction/stored-rows.ts'
import { firingFields, readFiring } from './firing-fields.ts'
import { addOpenFiring } from './firings.ts'
import { isWorkflow } from '../histories/core/history.ts'
import {
  readWorkflowFiring,
  readHistoryState,
  writeWorkflowFiring,
  writeHistoryState,
} from '../histories/core/snapshot.ts'
import { indexDurable } from './history.ts'
import { readPartition, writePartition } from './partitions/snapshot.ts'
import { readSections, writeSections } from './snapshot-sections.ts'
import { type WorkflowFields, type History, type Firing, type Job, type State } from './state.ts'

const newestVersion = 5
const format = formatVersion('the snapshot of the scheduler', newestVersion)
const rows = optional(storedRows)
const counters = struct({
  lastJobId: uint,
  lastFiringId: uint,
  lastRunId: uint,
  at: uint,
  steadyMs: uint,
})
const calendars = list(struct({ name: text, except: list(text) }))
const recentCalls = list(bytes)
// prettier-ignore
const jobFields = struct({
  id: uint, name: text, version: uint, ...specFields, isPaused: flag, cursor: uint, firedAt: uint,
})
// prettier-ignore
const history = struct<Omit<History, keyof WorkflowFields | 'rows'>>({
  entries: list(text), signals: storedSignals, signalIds: list(uint), entriesLength: uint, signalsLength: uint,
  seen: uint, wakeAt: uint, problemJson: text,
})

export function writeSnapshot(writer: ByteWriter, state: State): void {
  const hasWorkflows = state.histories !== undefined
  const hasRows = refersToRows(state)
  format.write(writer, newestVersion)
  flag.write(writer, hasWorkflows)
  flag.write(writer, hasRows)
  flag.write(writer, state.partition !== undefined)
  counters.write(writer, state)
  createBodyCodec(state, hasWorkflows, hasRows).write(writer, {
    lastToken: state.leases.lastToken,
    calendars: Array.from(state.calendars, ([name, except]) => ({ name, except })),
    jobs: [...state.jobs.values()],
    firings: [...state.firings.values()],
    ended: Array.from(state.ended, ([name, entries]) => ({ name, entries })),
    recentCalls: state.recentCalls.save(),
  })
  if (hasWorkflows) writeHistoryState(writer, state)
  if (hasRows) writeStubs(writer, state)
  if (state.partition) writePartition(writer, state.partition)
  writeSections(writer, state)
  if (state.reports.families.size > 0) state.reports.write(writer)
}

/** Reads a snapshot into an empty state. */
export function readSnapshot(reader: ByteReader, state: State): void {
  const version = format.read(reader)
  const hasWorkflows = version >= 3 ? flag.read(reader) : version === 2
  const hasRows = version >= 4 ? flag.read(reader) : version === 3
  const hasPartition = version >= 5 ? flag.read(reader) : version === 4
  Object.assign(state, counters.read(reader))
  const body = createBodyCodec(state, hasWorkflows, hasRows).read(reader)
  state.leases.lastToken = body.lastToken
  for (const { name, except } of body.calendars) state.calendars.set(name, except)
  for (const { name, entries } of body.ended) state.ended.set(name, [...entries])
  for (const firing of body.ended.flatMap(({ entries }) => entries)) indexDurable(state, firing)
  for (const firing of body.firings) {
    for (const one of addOpenFiring(state, firing).runs)
      if (one.phase !== 'done') state.leases.restore(one)
  }
  state.recentCalls.restore(body.recentCalls)
  if (hasWorkflows) readHistoryState(reader, state)
  if (hasRows) readStubs(reader, state)
  if (hasPartition) readPartition(reader, state)
  if (version >= 5) readSections(reader, state)
  if (reader.remaining > 0) state.reports.read(reader)
}

/** Jobs are added to the state as they are read, because firings refer to them. */
function createBodyCodec(state: State, hasWorkflows: boolean, hasRows: boolean) {
  const jobs = list<Job>({
    write: (writer, job) => jobFields.write(writer, job),
    read(reader) {
      const fields = jobFields.read(reader)
      return Object.assign(state.addJob(fields.id, fields.name), fields)
    },
  })
  const firing: Field<Firing> = {
    write(writer, whole) {
      const one = withoutRows(whole)
      text.write(writer, one.job.name)
      firingFields.write(writer, isWorkflow(one) ? { ...one, payload: '' } : one)
      if (hasWorkflows) flag.write(writer, isWorkflow(one))
      if (isWorkflow(one)) writeWorkflowFiring(writer, one)
      else if (one.history !== undefined) history.write(writer, one.history)
      if (hasRows) rows.write(writer, one.history?.rows)
    },
    read(reader) {
      const job = state.jobs.get(text.read(reader))!
      const one = readFiring(reader, job)
      if (hasWorkflows && flag.read(reader)) readWorkflowFiring(reader, one)
      else if (one.history !== undefined) Object.assign(one.history, history.read(reader))
      const stored = hasRows ? rows.read(reader) : undefined
      if (stored !== undefined) addRows(one, stored)
      return one
    },
  }
  const firings = list(firing)
  const ended = list(struct({ name: text, entries: firings }))
  return struct({ lastToken: uint, calendars, jobs, firings, ended, recentCalls })
}
