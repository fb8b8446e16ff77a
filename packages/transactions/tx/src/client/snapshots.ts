/** Asks the coordinator for what a reader of several shards needs; see protocol/snapshot.ts. */
import { txError } from '../errors.ts'
import { MessageType, ResultCode } from '../protocol/index.ts'
import {
  decodeSnapshotResponse,
  encodeSnapshotMessage,
  type SnapshotRequest,
  type SnapshotResponse,
} from '../protocol/snapshot.ts'
import { callWithRetry } from './call-with-retry.ts'
import type { CoordinatorLink } from './coordinator-link.ts'

export interface SnapshotPort {
  /** Whether the last attempt to connect to the coordinator has failed. */
  readonly isUnreachable: boolean
  /**
   * @returns undefined if the coordinator does not know such requests.
   * @throws the errors of {@link CoordinatorLink.call}.
   */
  send(request: SnapshotRequest, limitMs: number): Promise<SnapshotResponse | undefined>
}

export function createSnapshotPort(link: CoordinatorLink): SnapshotPort {
  return {
    get isUnreachable() {
      return link.isUnreachable
    },
    async send(request, limitMs) {
      const { resultCode, msg } = await callWithRetry<typeof MessageType.GlobalStatus>(
        link,
        { type: MessageType.GlobalStatus, xid: '', extraData: encodeSnapshotMessage(request) },
        // A repeated `resume` could not confirm the pause.
        { limitMs, attemptMs: limitMs, ...(request.kind === 'resume' && { maxAttempts: 1 }) },
      )
      const response = decodeSnapshotResponse(msg)
      if (response !== undefined || resultCode === ResultCode.Success) return response
      throw txError('SETTEE_TX_STORE_FAILED', msg)
    },
  }
}
