/** The errors for bytes that are not damaged, but that this release cannot read. */
import {
  isSetteeError,
  messageOf,
  refuseNewerMarker,
  type FormatErrorFactory,
} from '@settee/kit/internal'
import { journalError } from './errors.ts'

export const formatError: FormatErrorFactory = (message, options) =>
  journalError('SETTEE_JOURNAL_FORMAT', message, options)

/**
 * Throws the error for a record or snapshot that its state machine could not decode. The journal's
 * checksums were correct, so the bytes are not damaged. The version marker is checked only after
 * such a failure, so that the check costs nothing for valid records.
 * @throws SETTEE_JOURNAL_FORMAT.
 */
export function refuseUnreadable(description: string, bytes: Uint8Array, cause: unknown): never {
  refuseNewerMarker(description, bytes, formatError)
  const { details = {} } = isSetteeError(cause) ? cause : {}
  // The format errors of kit already include advice.
  const advice =
    'readVersion' in details || isSetteeError(cause, 'SETTEE_FORMAT_NEWER')
      ? ''
      : '; it is not damaged, but a newer release or another program wrote it: start that one, or ' +
        'restore the directory from an older backup'
  throw formatError(`${description} cannot be read: ${messageOf(cause)}${advice}`, {
    cause,
    details,
  })
}
