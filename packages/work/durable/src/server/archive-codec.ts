/**
 * An ended saga or workflow as a record of the archive. The record has the payload of its job, which
 * is a saga's outline, so it can be shown after its version has been removed.
 */
import type { RecordCodec, RecordReader, RecordWriter } from '@settee/boot/internal/archive'
import { keepSearchTerms, readSearchTerms } from '@settee/scheduler/internal/histories'
import { makeEndedFiring, type Firing } from '@settee/scheduler/internal/module'

const [idSlot, timeSlot] = [0, 1]

/** The fields that a kind stores after the shared ones. */
export interface CodecExtension {
  /** Returns the entries and signals to store. */
  historyOf(firing: Firing): Pick<NonNullable<Firing['history']>, 'entries' | 'signals'>
  write(firing: Firing, writer: RecordWriter): void
  /** Adds the fields to a firing that has the shared ones. */
  read(firing: Firing, reader: RecordReader): void
}

export function createCodec(extension?: CodecExtension): RecordCodec<Firing> {
  return {
    version: 1,
    write(firing, writer) {
      writeFiring(firing, writer, extension?.historyOf(firing))
      extension?.write(firing, writer)
    },
    read(reader) {
      const firing = readFiring(reader)
      extension?.read(firing, reader)
      return firing
    },
    orderOf: ({ endedAt }) => endedAt,
    attributesOf: readSearchTerms,
    idOf: ({ id }) => id,
    startedAtOf: ({ scheduledAt }) => scheduledAt,
    endedAtOf: ({ endedAt }) => endedAt,
  }
}

function writeFiring(
  firing: Firing,
  writer: RecordWriter,
  { entries, signals }: ReturnType<CodecExtension['historyOf']> = firing.history!,
): void {
  const { job, endedAt } = firing
  writer.delta(idSlot, firing.id)
  writer.delta(timeSlot, endedAt)
  writer.offset(firing.scheduledAt, endedAt)
  writer.sharedText(job.name)
  writer.sharedText(job.policy.app)
  writer.sharedText(job.payload)
  writer.text(firing.key)
  writer.sharedText(firing.phase)
  writer.text(firing.payload)
  writer.text(joinTrace(firing))
  writer.number(entries.length)
  for (const entry of entries) writer.text(entry)
  writer.number(signals.length)
  for (const { at, text } of signals) {
    writer.offset(at, endedAt)
    writer.text(text)
  }
}

function readFiring(reader: RecordReader): Firing {
  const [id, endedAt] = [reader.delta(idSlot), reader.delta(timeSlot)]
  return makeEndedFiring({
    id,
    endedAt,
    scheduledAt: reader.offset(endedAt)!,
    job: { name: reader.text(), app: reader.text(), payload: reader.text() },
    key: reader.text(),
    phase: reader.text() as Firing['phase'],
    payload: reader.text(),
    ...splitTrace(reader.text()),
    entries: reader.list(() => reader.text()),
    signals: reader.list(() => ({ at: reader.offset(endedAt)!, text: reader.text() })),
  })
}

/** The search terms follow the trace id on a line of their own, so other records keep their format. */
function joinTrace({ runs, trace }: Firing): string {
  const traceId = runs[0]?.attempts.at(-1)?.traceId ?? ''
  const headers = keepSearchTerms(trace)
  return headers === '' && !traceId.includes('\n') ? traceId : `${traceId}\n${headers}`
}

function splitTrace(text: string): Record<'traceId' | 'trace', string> {
  const at = text.lastIndexOf('\n')
  return at < 0
    ? { traceId: text, trace: '' }
    : { traceId: text.slice(0, at), trace: text.slice(at + 1) }
}
