/** Errors in the protocol's format: a number, an SQLSTATE and a message. */
import { causesOf, isSetteeError } from '@settee/kit/internal'
import { messageForClient } from '../../errors.ts'
import { encodeUint, Fields, marker } from './packets.ts'
import { decodeText, encodeText } from './text.ts'

/** An error from a server, or one that the proxy reports in the same format. */
export class ServerError extends Error {
  override readonly name = 'ServerError'
  readonly errno: number
  readonly sqlState: string

  constructor([errno, sqlState]: ErrorKind, message: string) {
    super(message)
    this.errno = errno
    this.sqlState = sqlState
  }
}

type ErrorKind = readonly [errno: number, sqlState: string]

export const errorKind = {
  tooManyConnections: [1040, '08004'],
  badHandshake: [1043, '08S01'],
  accessDenied: [1045, '28000'],
  unknownCommand: [1047, '08S01'],
  syntax: [1064, '42000'],
  unknownThread: [1094, 'HY000'],
  unknown: [1105, 'HY000'],
  unknownCharset: [1115, '42000'],
  hostBlocked: [1129, 'HY000'],
  packetTooLarge: [1153, '08S01'],
  outOfOrder: [1156, '08S01'],
  cannotJoin: [1179, '25000'],
  duringCommit: [1180, 'HY000'],
  wrongArguments: [1210, 'HY000'],
  rolledBack: [1213, '40001'],
  unsupported: [1235, '0A000'],
  unknownStatement: [1243, 'HY000'],
  unreachable: [1429, 'HY000'],
  tooManyStatements: [1461, '42000'],
  malformed: [1835, 'HY000'],
  insecure: [3159, 'HY000'],
} as const

const kindByCode: Readonly<Record<string, ErrorKind>> = {
  SETTEE_DBPROXY_REFUSED: errorKind.unsupported,
  SETTEE_DBPROXY_TOO_LARGE: errorKind.unsupported,
  SETTEE_DBPROXY_UNAVAILABLE: errorKind.unreachable,
  SETTEE_DBPROXY_ROLLED_BACK: errorKind.rolledBack,
  SETTEE_DBPROXY_MOVING: errorKind.rolledBack,
  SETTEE_DBPROXY_IN_DOUBT: errorKind.duringCommit,
  SETTEE_DBPROXY_CANNOT_JOIN: errorKind.cannotJoin,
  SETTEE_TX_BRANCH_REFUSED: errorKind.cannotJoin,
  SETTEE_TX_LOCK_CONFLICT: errorKind.rolledBack,
  SETTEE_TX_UNSUPPORTED_SQL: errorKind.unsupported,
  SETTEE_SQL_SYNTAX: errorKind.syntax,
  SETTEE_WIRE_TRUNCATED: errorKind.malformed,
}

/**
 * Returns undefined for an error that comes from neither Settee nor a server, which indicates a
 * bug.
 */
export function toServerError(error: unknown): ServerError | undefined {
  for (const cause of causesOf(error)) {
    if (cause instanceof ServerError) return cause
    if (isSetteeError(cause)) {
      const defaultKind = cause.code.startsWith('SETTEE_SQL_')
        ? errorKind.unsupported
        : errorKind.unknown
      return new ServerError(
        kindByCode[cause.code] ?? defaultKind,
        `${cause.code}: ${messageForClient(cause)}`,
      )
    }
    const { errno, sqlState, message = '' } = cause as Partial<ServerError>
    if (errno !== undefined && sqlState?.length === 5) {
      // The client gets the server's message with its values, as on a direct connection.
      return new ServerError([errno, sqlState], message)
    }
  }
  return undefined
}

export function encodeError({ errno, sqlState, message }: ServerError): Buffer {
  const text = encodeText(`#${sqlState}${message}`, 'utf8')
  return Buffer.concat([Buffer.of(marker.error), encodeUint(errno, 2), text])
}

export function decodeError(payload: Buffer): ServerError {
  const fields = new Fields(payload, 1)
  const errno = fields.uint(2)
  const sqlState = fields.take(6).toString('latin1', 1)
  return new ServerError([errno, sqlState], decodeText(payload, 'utf8', fields.offset))
}
