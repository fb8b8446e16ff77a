/**
 * Encodes commands as journal records. The format is big-endian and hand-written for speed, because
 * every transaction passes through it at least twice.
 *
 *     code(1) now(8) fields in the order of the encoder
 *
 *     1 begin           xid id(8) timeoutMs(4) name application group
 *     2 registerBranch  xid id(8) type(1) resourceId clientId lockKeys applicationData waitedMs(4)
 *     3 reportBranch    xid id(8) status(1) applicationData
 *     4 commit          xid
 *     5 rollback        xid reason
 *     6 timeOut         xid
 *     7 globalReport    xid status(1)
 *     8 branchesEnded   count(4), then each: xid id(8) status(1) error
 *     9 resume          xid reason
 *     10 forget         xid reason
 *     11 repairBranch   xid id(8) choice(1) by note
 *     12 skipTime       skippedMs(8)
 *     13 erase          xid
 *     14 carriedCommit  xid clientId isTrusted(1) count(4),
 *                       then each: id(8) position(4) resourceId applicationData
 *     15 withdrawBranch xid id(8)
 *     16 reserve        address firstId(8) count(4) name timeoutMs(4) application group
 *                       callerHash returnedId(8)
 *     17 beginReserved  xid name
 *     18 dropReservations
 *     19 jointCommit    count(4), then each: xid
 *     20 claim          xid key result
 *     21                like 2, for a branch with a large context
 *
 * A text is length(4) and UTF-8. Never reuse a code: later releases read these records.
 */
import { unreachable } from '@settee/kit/internal'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { repairChoices } from '../protocol/repair.ts'
import type { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import type {
  BranchOutcome,
  CarriedCommitCommand,
  Command,
  RegisterBranchCommand,
  ReserveCommand,
} from './commands.ts'
import { txError } from '../errors.ts'

const Code = {
  begin: 1,
  registerBranch: 2,
  reportBranch: 3,
  commit: 4,
  rollback: 5,
  timeOut: 6,
  globalReport: 7,
  branchesEnded: 8,
  resume: 9,
  forget: 10,
  repairBranch: 11,
  skipTime: 12,
  erase: 13,
  carriedCommit: 14,
  withdrawBranch: 15,
  reserve: 16,
  beginReserved: 17,
  dropReservations: 18,
  jointCommit: 19,
  claim: 20,
  registerLargeBranch: 21,
} as const

const lastBranchType = 4
const lastBranchStatus = 14
const lastGlobalStatus = 20

export function encodeCommand(command: Command, writer: ByteWriter): void {
  const isLarge = command.kind === 'registerBranch' && command.isLarge === true
  writer.u8(isLarge ? Code.registerLargeBranch : Code[command.kind])
  writer.i64(command.now)
  if (command.kind === 'branchesEnded') {
    encodeOutcomes(command.outcomes, writer)
    return
  }
  if (command.kind === 'skipTime') return writer.i64(command.skippedMs)
  if (command.kind === 'reserve') return encodeReserve(command, writer)
  if (command.kind === 'jointCommit') {
    writer.u32(command.xids.length)
    for (const xid of command.xids) writeText(writer, xid)
    return
  }
  if (command.kind !== 'dropReservations') encodeOnTransaction(command, writer)
}

function encodeOnTransaction(command: Extract<Command, { xid: string }>, writer: ByteWriter): void {
  writeText(writer, command.xid)
  switch (command.kind) {
    case 'begin':
      writer.i64(command.transactionId)
      writer.u32(command.timeoutMs)
      writeText(writer, command.name)
      writeText(writer, command.applicationId)
      writeText(writer, command.transactionServiceGroup)
      return
    case 'beginReserved':
      return writeText(writer, command.name)
    case 'claim':
      writeText(writer, command.key)
      return writeText(writer, command.result)
    case 'registerBranch':
      writer.i64(command.branchId)
      writer.u8(command.branchType)
      writeText(writer, command.resourceId)
      writeText(writer, command.clientId)
      writeText(writer, command.lockKeys)
      writeText(writer, command.applicationData)
      writer.u32(Math.min(command.lockWaitedMs, 0xffff_ffff))
      return
    case 'reportBranch':
      writer.i64(command.branchId)
      writer.u8(command.status)
      writeText(writer, command.applicationData)
      return
    case 'withdrawBranch':
      return writer.i64(command.branchId)
    case 'globalReport':
      writer.u8(command.status)
      return
    case 'rollback':
    case 'resume':
    case 'forget':
      writeText(writer, command.reason)
      return
    case 'repairBranch':
      writer.i64(command.branchId)
      writer.u8(repairChoices.indexOf(command.choice))
      writeText(writer, command.by)
      writeText(writer, command.note)
      return
    case 'carriedCommit':
      return encodeCarriedCommit(command, writer)
    case 'commit':
    case 'timeOut':
    case 'erase':
      return
    default:
      unreachable(command)
  }
}

/**
 * Decodes a record. The journal has verified its checksum, so an unreadable record was written by
 * another release. The journal's reader adds advice to the error.
 *
 * @throws SETTEE_TX_BAD_RECORD or SETTEE_WIRE_TRUNCATED if the bytes are not a command.
 */
export function decodeCommand(reader: ByteReader): Command {
  const command = decodeFields(reader)
  if (reader.remaining > 0) {
    throw txError(
      'SETTEE_TX_BAD_RECORD',
      `${reader.remaining} bytes follow a ${command.kind} command as this release knows it`,
    )
  }
  return command
}

/** Reads the start that all records share. */
export function peekRecord(reader: ByteReader): { isReservation: boolean; now: number } {
  return { isReservation: reader.u8() === Code.reserve, now: readSafeInteger(reader) }
}

function decodeFields(reader: ByteReader): Command {
  const code = reader.u8()
  const now = readSafeInteger(reader)
  if (code === Code.branchesEnded) {
    return { kind: 'branchesEnded', outcomes: decodeOutcomes(reader), now }
  }
  if (code === Code.skipTime) return { kind: 'skipTime', skippedMs: readSafeInteger(reader), now }
  if (code === Code.reserve) return decodeReserve(reader, now)
  if (code === Code.dropReservations) return { kind: 'dropReservations', now }
  if (code === Code.jointCommit) {
    const xids: string[] = []
    for (let count = reader.u32(); count > 0; count--) xids.push(readText(reader))
    return { kind: 'jointCommit', xids, now }
  }
  return decodeOnTransaction(reader, code, now)
}

function decodeOnTransaction(reader: ByteReader, code: number, now: number): Command {
  const xid = readText(reader)
  switch (code) {
    case Code.begin:
      return {
        kind: 'begin',
        xid,
        transactionId: readSafeInteger(reader),
        timeoutMs: reader.u32(),
        name: readText(reader),
        applicationId: readText(reader),
        transactionServiceGroup: readText(reader),
        now,
      }
    case Code.beginReserved:
      return { kind: 'beginReserved', xid, name: readText(reader), now }
    case Code.claim:
      return { kind: 'claim', xid, key: readText(reader), result: readText(reader), now }
    case Code.registerBranch:
      return decodeRegistration(reader, xid, now)
    case Code.registerLargeBranch:
      return { ...decodeRegistration(reader, xid, now), isLarge: true }
    case Code.reportBranch:
      return {
        kind: 'reportBranch',
        xid,
        branchId: readSafeInteger(reader),
        status: readCode(reader, lastBranchStatus, 'branch status') as BranchStatus,
        applicationData: readText(reader),
        now,
      }
    case Code.withdrawBranch:
      return { kind: 'withdrawBranch', xid, branchId: readSafeInteger(reader), now }
    case Code.commit:
      return { kind: 'commit', xid, now }
    case Code.carriedCommit:
      return decodeCarriedCommit(reader, xid, now)
    case Code.rollback:
      return { kind: 'rollback', xid, reason: readText(reader), now }
    case Code.timeOut:
      return { kind: 'timeOut', xid, now }
    case Code.erase:
      return { kind: 'erase', xid, now }
    case Code.globalReport: {
      const status = readCode(reader, lastGlobalStatus, 'global status') as GlobalStatus
      return { kind: 'globalReport', xid, status, now }
    }
    case Code.resume:
      return { kind: 'resume', xid, reason: readText(reader), now }
    case Code.forget:
      return { kind: 'forget', xid, reason: readText(reader), now }
    case Code.repairBranch:
      return decodeRepair(reader, xid, now)
    default:
      throw txError(
        'SETTEE_TX_BAD_RECORD',
        `no command that this release knows has the code ${code}`,
      )
  }
}

function decodeRegistration(reader: ByteReader, xid: string, now: number): RegisterBranchCommand {
  return {
    kind: 'registerBranch',
    xid,
    branchId: readSafeInteger(reader),
    branchType: readCode(reader, lastBranchType, 'branch type') as BranchType,
    resourceId: readText(reader),
    clientId: readText(reader),
    lockKeys: readText(reader),
    applicationData: readText(reader),
    lockWaitedMs: reader.u32(),
    now,
  }
}

function decodeRepair(reader: ByteReader, xid: string, now: number): Command {
  return {
    kind: 'repairBranch',
    xid,
    branchId: readSafeInteger(reader),
    choice: repairChoices[readCode(reader, repairChoices.length - 1, 'repair choice')]!,
    by: readText(reader),
    note: readText(reader),
    now,
  }
}

function encodeReserve({ terms, returnedId }: ReserveCommand, writer: ByteWriter): void {
  writeText(writer, terms.address)
  writer.i64(terms.firstId)
  writer.u32(terms.count)
  writeText(writer, terms.name)
  writer.u32(terms.timeoutMs)
  writeText(writer, terms.applicationId)
  writeText(writer, terms.transactionServiceGroup)
  writeText(writer, terms.callerHash)
  writer.i64(returnedId)
}

function decodeReserve(reader: ByteReader, now: number): Command {
  const terms = {
    address: readText(reader),
    firstId: readSafeInteger(reader),
    count: reader.u32(),
    name: readText(reader),
    timeoutMs: reader.u32(),
    applicationId: readText(reader),
    transactionServiceGroup: readText(reader),
    callerHash: readText(reader),
  }
  return { kind: 'reserve', terms, returnedId: readSafeInteger(reader), now }
}

function encodeCarriedCommit(command: CarriedCommitCommand, writer: ByteWriter): void {
  writeText(writer, command.clientId)
  writer.u8(Number(command.isTrusted))
  writer.u32(command.branches.length)
  for (const branch of command.branches) {
    writer.i64(branch.branchId)
    writer.u32(branch.position)
    writeText(writer, branch.resourceId)
    writeText(writer, branch.applicationData)
  }
}

function decodeCarriedCommit(reader: ByteReader, xid: string, now: number): Command {
  const clientId = readText(reader)
  const isTrusted = readCode(reader, 1, 'flag') === 1
  const branches: CarriedCommitCommand['branches'][number][] = []
  for (let count = reader.u32(); count > 0; count--) {
    branches.push({
      branchId: readSafeInteger(reader),
      position: reader.u32(),
      resourceId: readText(reader),
      applicationData: readText(reader),
    })
  }
  return { kind: 'carriedCommit', xid, clientId, isTrusted, branches, now }
}

function encodeOutcomes(outcomes: readonly BranchOutcome[], writer: ByteWriter): void {
  writer.u32(outcomes.length)
  for (const outcome of outcomes) {
    writeText(writer, outcome.xid)
    writer.i64(outcome.branchId)
    writer.u8(outcome.status)
    writeText(writer, outcome.error)
  }
}

function decodeOutcomes(reader: ByteReader): BranchOutcome[] {
  const count = reader.u32()
  const outcomes: BranchOutcome[] = []
  // Nothing is preallocated from the count, so a wrong count fails at the first missing field.
  for (let i = 0; i < count; i++) {
    outcomes.push({
      xid: readText(reader),
      branchId: readSafeInteger(reader),
      status: readCode(reader, lastBranchStatus, 'branch status') as BranchStatus,
      error: readText(reader),
    })
  }
  return outcomes
}

function writeText(writer: ByteWriter, text: string): void {
  const lengthOffset = writer.length
  writer.u32(0)
  writer.patchU32(lengthOffset, writer.utf8(text))
}

function readText(reader: ByteReader): string {
  return reader.utf8(reader.u32())
}

function readSafeInteger(reader: ByteReader): number {
  const value = reader.i64()
  if (typeof value === 'number') return value
  throw txError(
    'SETTEE_TX_BAD_RECORD',
    `the id or time ${value} is larger than a coordinator with worker id 0 can generate`,
  )
}

function readCode(reader: ByteReader, maxValue: number, fieldName: string): number {
  const value = reader.u8()
  if (value <= maxValue) return value
  throw txError('SETTEE_TX_BAD_RECORD', `${value} is not a ${fieldName} that this release knows`)
}
