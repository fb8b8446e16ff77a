/** The queries of the saga client, which the scheduler passes to the saga module as JSON. */
import type { ListedSaga, SagaProgress, SagaStatus } from './client/client-types.ts'

export const maxListLimit = 1000
export const cursorPattern = /^(?:(?:stuck|open)(?:\.\d{1,16}){1,64}|ended(?:\.\d{1,16}){2})$/

interface StoredRequest {
  readonly id: string
  readonly signalId: string
  /** The signal as the saga stores it. */
  readonly text: string
}

/** Why a signal or a cancellation cannot take effect. */
export interface Refusal {
  readonly cause: 'ended' | 'full' | 'pivot' | 'refused' | 'unknown'
  readonly message: string
}

export interface Requests {
  readonly status: { readonly id: string }
  readonly list: {
    readonly status?: SagaStatus<unknown>['status'] | undefined
    readonly event?: string | undefined
    readonly limit: number
    readonly cursor?: string | undefined
  }
  /** Asks what a signal or a cancellation would do now, and stores nothing. */
  readonly check: { readonly id: string; readonly signalId: string; readonly isCancel: boolean }
  /** Stores a cancellation unless one is stored, and reports what has become of it. */
  readonly cancel: StoredRequest
  /** Keeps for an operator what a transaction has committed and the saga cannot take. */
  readonly keep: StoredRequest & Pick<Refusal, 'cause'>
}

export interface Responses {
  /** `entries` is present if the saga has ended. */
  readonly status: SagaProgress & { readonly entries?: readonly string[] }
  readonly list: {
    readonly items: readonly (Omit<ListedSaga, 'startedAt'> & { readonly startedAt: number })[]
    readonly next?: string
  }
  readonly check: { readonly refusal?: Refusal; readonly isDuplicate?: true }
  /** `queued` means that no worker runs the saga, and the next one cancels it before any step. */
  readonly cancel:
    | { readonly outcome: 'accepted' | 'pending' | 'queued' }
    | { readonly refusal: Refusal }
  readonly keep: object
}
