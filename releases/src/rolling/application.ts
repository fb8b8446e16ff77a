/** Runs a program of this folder with the packages of a checkout. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { environmentWith } from '../processes.ts'

export interface Application extends AsyncDisposable {
  /** Waits for the last call of the load. The handlers go on. */
  readonly endLoad: () => Promise<void>
  /** Resolves with the exit code, which is null if the signal ended the process. */
  readonly stop: (signal: NodeJS.Signals) => Promise<number | null>
}

export function forkApplication(
  root: string,
  program: 'application-process.ts' | 'payment-process.ts',
  args: readonly string[],
  cacheFolder: string,
): Application {
  const env = environmentWith({ SETTEE_CONFIG_COPY_DIR: cacheFolder })
  const child = fork(join(root, 'releases', 'src', 'rolling', program), args, { env, execArgv: [] })
  const exited = once(child, 'exit')
  async function endLoad(): Promise<void> {
    child.send('end')
    assert.equal((await Promise.race([once(child, 'message'), exited]))[0], 'ended')
  }
  async function stop(signal: NodeJS.Signals): Promise<number | null> {
    child.kill(signal)
    await exited
    return child.exitCode
  }
  return {
    endLoad,
    stop,
    [Symbol.asyncDispose]: async () => {
      await stop('SIGKILL')
    },
  }
}
