/** Adds a learner to its group. */
import { isSetteeError, messageOf, retry } from '@settee/kit'
import { createJRaftAdmin, type JRaftAdminOptions } from '../client/admin.ts'
import { jraftError } from '../errors.ts'

export interface Registration extends JRaftAdminOptions {
  /** The learner's address. */
  readonly address: string
}

const backoff = { minMs: 50, maxMs: 5000 }

export async function register(registration: Registration): Promise<void> {
  const admin = createJRaftAdmin(registration)
  await admin.addLearners([registration.address]).finally(() => admin.close())
}

/**
 * Removes the learner and adds it again, so that the leader starts to replicate anew.
 *
 * A JRaft leader handles responses in the order of its requests. If its RPC client never completes
 * one call, the leader ignores all later responses, and only its heartbeats continue.
 *
 * @throws SETTEE_JRAFT_REFUSED if an operator has removed the learner, which then stays removed.
 */
export async function registerAgain(
  registration: Registration,
  signal: AbortSignal,
  onProblem: (error: unknown) => void,
): Promise<void> {
  const admin = createJRaftAdmin(registration)
  const add = (): Promise<void> => admin.addLearners([registration.address])
  const shouldRetry = (cause: unknown): boolean => {
    const message = `the learner has not yet added itself again, and retries: ${messageOf(cause)}`
    onProblem(jraftError('SETTEE_JRAFT_STALLED', message, { cause }))
    return true
  }
  try {
    await admin.removeLearners([registration.address]).catch((error: unknown) => {
      if (!isSetteeError(error, 'SETTEE_JRAFT_OUTCOME_UNKNOWN')) throw error
    })
    // The first attempt is made even while the learner stops, so that it stays a member.
    await add().catch(() => retry(add, { backoff, shouldRetry, signal }))
  } finally {
    admin.close()
  }
}
