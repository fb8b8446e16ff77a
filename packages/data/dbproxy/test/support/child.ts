/** Processes that a test kills, and the errors that clients get from them. */
import assert from 'node:assert/strict'
import { untilExit } from '@settee/test-support/owner'
import { forkNode, type TestProcess } from '@settee/test-support/process'
import pg from 'pg'

/**
 * An error from a proxy means that the transfer did not commit, unless the error reports an
 * in-doubt outcome or ends the connection.
 */
export function isRefusal(error: unknown): boolean {
  if (error instanceof pg.DatabaseError) return error.severity === 'ERROR' && error.code !== '08007'
  const { sqlState, errno } = error as { readonly sqlState?: string; readonly errno?: number }
  return sqlState !== undefined && errno !== 1180
}

/** A process that must not exit unless the test kills it. */
export class Child {
  /** The first message from the process. */
  output: unknown
  process: TestProcess | undefined
  readonly #script: URL
  readonly #args: readonly string[]

  constructor(script: string, args: readonly string[]) {
    this.#script = new URL(script, import.meta.url)
    this.#args = args
  }

  async restart(): Promise<void> {
    if (this.process !== undefined) this.checkAlive()
    await this.kill()
    this.process = forkNode(untilExit, ['--no-warnings', this.#script, ...this.#args])
    this.output = await this.process.nextMessage()
  }

  checkAlive(): void {
    assert.equal(this.process?.child.exitCode, null, `${this.#script.pathname} exited unexpectedly`)
  }

  async kill(): Promise<void> {
    await this.process?.kill()
  }
}
