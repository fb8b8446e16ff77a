/** Finds out what an offline backup would lack, and refuses it unless the operator accepts that. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { nodeFiles, type JournalCut } from '@settee/journal/internal'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { checkReplica, forgetQueue, hasRecordedQueue } from '@settee/mq/internal/backup'
import { isIntactLog } from '@settee/mq/internal/backup'
import { serverError } from '../errors.ts'

export class Gaps {
  /** One sentence each, which the backup records. */
  readonly texts: string[] = []
  readonly isAccepted: boolean

  constructor(isAccepted: boolean) {
    this.isAccepted = isAccepted
  }

  /** @param cause gives the refusal its code, and names the remedy that loses nothing. */
  add(text: string, cause: SetteeError): void {
    if (this.isAccepted) return void this.texts.push(text)
    cause.message += `. To go on nevertheless, add --accept-incomplete. Then ${text}`
    throw cause
  }
}

const noMessages = 'the backup has no messages, and the restored queue starts empty'

/**
 * Locks the queue of the folder, and resolves with whether its files belong into the backup. If
 * they do not, `cut` is changed so that a control plane does not wait for them.
 *
 * @param dir the `--data` folder, or empty.
 */
export async function prepareQueue(
  dir: string,
  isNode: boolean,
  cut: JournalCut,
  { gaps, resources }: { gaps: Gaps; resources: AsyncDisposableStack },
): Promise<boolean> {
  const queueDir = join(dir, 'mq')
  const leaveOut = (text: string, cause: SetteeError): false => {
    gaps.add(text, cause)
    forgetQueue(cut)
    return false
  }
  if (dir === '' || !existsSync(queueDir)) {
    // Release 0157875 had no queue, and a control plane that runs only the registry has none.
    if (!hasRecordedQueue(cut)) return false
    if (dir !== '' || gaps.isAccepted) {
      const message = `${queueDir} is missing; use the folder of a node that has the queue`
      return leaveOut(noMessages, serverError('SETTEE_BACKUP_REFUSED', message))
    }
    gaps.texts.push(
      'the backup has no messages, and nodes wait for them until settee mq accept-loss',
    )
    return false
  }
  resources.defer(await nodeFiles.lockDir(queueDir))
  try {
    if (isNode) await checkReplica(queueDir, cut)
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_MQ_REFUSED')) throw error
    if (!(await isIntactLog(queueDir))) {
      return leaveOut(`${noMessages}, because the replica was empty, partial or damaged`, error)
    }
    gaps.add(
      'the backup lacks the messages since the replica of the queue fell behind, and messages ' +
        'that were consumed since then are delivered again',
      error,
    )
  }
  return true
}
