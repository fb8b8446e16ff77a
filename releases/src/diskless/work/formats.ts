/** Verifies that the fixture has the formats of the scheduler, of workflows and of sagas. */
import assert from 'node:assert/strict'
import { ByteReader } from '@settee/wire/internal'
import {
  journalRecord,
  listUsedSections,
  readSnapshot,
  State,
} from '../../../../packages/work/scheduler/test/support/stored-formats.ts'
import {
  assertHasKinds,
  assertHasTexts,
  decodeRecords,
  type StreamCut,
} from '../../stored-content.ts'
import { journalSchema, type Database } from '../database.ts'

const entries = ['headerKeys', 'abort', 'undo', 'overdue', 'queue', 'request', 'answer']
const features = ['conditions', 'interruptions', 'progress', 'runs', 'scopes']
/** What open work stores. */
const openTexts = [
  ...entries.map((kind) => `"is":"${kind}"`),
  ...features.map((name) => `"is":"feature","name":"${name}"`),
  ...['attributes', 'limit-key', 'header-key'].map((name) => `settee-${name}`),
  'keyForm',
  'releasesChildren',
  '"dismissed":',
  'undecided',
  'isLifted',
  'isTimeout',
  'failsIfInterrupted',
  'askedMs',
  '"incident":"mistake"',
  'processStartedAt',
  'dataTypes',
  'errorCode',
  'isConverted',
  'loop [',
]
/** What only a start, ended work or the second round stores. */
const logTexts = [
  '"is":"nextRun"',
  '^{',
  '"restart"',
  'isFromParent',
  'hasPivot',
  'leavesNothing',
  'failedKey',
  '"report"',
  'isUncounted',
]

export async function assertWorkFormats(database: Database, stream: StreamCut): Promise<void> {
  const commands = decodeRecords(stream, (reader) => journalRecord.read(reader).commands).flat()
  assertHasKinds('the log of job', commands, [
    'callSibling',
    'dismiss',
    'claim',
    'prepareRun',
    'setAttributes',
  ])
  assertHasTexts('the log of job', stream.packs, [...openTexts, ...logTexts])

  const state = new State()
  readSnapshot(new ByteReader(stream.snapshot), state)
  assert.deepEqual(listUsedSections(state), ['attributes', 'claims', 'runs'])
  assert.ok(state.reports.families.size > 0, 'the snapshot of job lacks reports')
  assertHasTexts('the snapshot of job', [stream.snapshot], ['hasHeaderKeys', '"limit"', 'dataType'])
  const rows = await database.query(`SELECT * FROM ${journalSchema}.settee_row`)
  const pieces = rows.flatMap((row) => Object.values(row)).filter((cell) => Buffer.isBuffer(cell))
  assertHasTexts(
    'the snapshot of job with the rows',
    [stream.snapshot, ...pieces],
    [...openTexts, '"is":"run"'],
  )
}
