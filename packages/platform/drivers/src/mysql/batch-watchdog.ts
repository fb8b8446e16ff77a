/**
 * If KILL QUERY arrives between two statements of a text, the server skips the rest, although it has
 * announced a further result. The client would wait for ever, with its rows locked. Only a second
 * connection can tell that from a wait for a lock.
 */
import { callWithContext } from '@settee/kit/internal'

const periodMs = 2000

export interface WatchedConnection {
  /** The bytes received so far; undefined unless a batch is running. */
  readProgress(): number | undefined
  isIdleOnServer(): Promise<boolean>
  destroy(): void
}

/** Returns the function to call at the start of each batch. */
export function createBatchWatchdog(connection: WatchedConnection): () => void {
  let isArmed = false

  function schedule(lastProgress?: number): void {
    isArmed = true
    setTimeout(() => void check(lastProgress), periodMs).unref()
  }

  async function check(lastProgress: number | undefined): Promise<void> {
    const isSilent = (): boolean =>
      lastProgress !== undefined && connection.readProgress() === lastProgress
    if (isSilent() && (await connection.isIdleOnServer().catch(() => false)) && isSilent())
      return connection.destroy()
    const progress = connection.readProgress()
    if (progress === undefined) isArmed = false
    else schedule(progress)
  }

  return () => {
    if (!isArmed) callWithContext({}, () => schedule())
  }
}
