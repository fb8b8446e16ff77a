/**
 * Turns the events of node:test into messages for the process that counts (see test-run.ts).
 *
 * A test whose subtests failed is neither passed nor failed: its subtests are counted. A suite
 * counts only when it failed by itself, in a hook or while its file loaded.
 */
import { EventEmitter } from 'node:events'
import type { EventData } from 'node:test'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

export type TestMessage =
  | { readonly type: 'start'; readonly file: string }
  /** A test starts; `path` is its name, preceded by the names of its suites. */
  | { readonly type: 'begin'; readonly path: string }
  | { readonly type: 'pass' | 'skip' }
  /** `report` is the full failure, or undefined if another message has the cause. */
  | { readonly type: 'fail'; readonly report: string | undefined }
  /** An uncaught error that no running test owns; node:test reports it after the last file. */
  | { readonly type: 'uncaught'; readonly report: string }
  /** A server that many tests need cannot start on this machine; `reason` explains why. */
  | { readonly type: 'stop'; readonly reason: string }
  | { readonly type: 'end'; readonly file: string; readonly durationMs: number }
  /** Sent if the process stays alive after a file; lists the resources that are still open. */
  | { readonly type: 'open'; readonly resources: readonly string[] }

/** Without a database, hundreds of tests would fail with this same error. */
const stopCode = 'SETTEE_DATABASE_NOT_STARTED'

/** The time after the last file until the process reports what keeps it alive, in ms. */
const lingerMs = 4000

/** Emits `end` when a file has ended, with its hooks, and that has been reported. */
export const files: EventEmitter<{ end: [] }> = new EventEmitter()

export default async function* reporter(source: AsyncIterable<TestEvent>): AsyncGenerator<never> {
  const paths = new Map<number, string>()
  for await (const event of source) {
    if (event.type === 'test:enqueue') {
      const { testId, parentId, name } = event.data
      const parent = parentId === undefined ? undefined : paths.get(parentId)
      paths.set(testId, parent === undefined ? name : `${parent} > ${name}`)
    } else if (event.type === 'test:dequeue') {
      const { nesting, name, testId } = event.data
      if (nesting > 0) await send({ type: 'begin', path: paths.get(testId) ?? name })
    } else if (event.type === 'test:pass' || event.type === 'test:fail') {
      const path = paths.get(event.data.testId) ?? event.data.name
      const message = event.type === 'test:pass' ? passOf(event.data) : failOf(event.data, path)
      if (message !== undefined) await send(message)
      if (event.data.nesting === 0) await endFile(event.data)
    } else if (event.type === 'test:diagnostic' && event.data.message.startsWith('Error: ')) {
      await send({ type: 'uncaught', report: event.data.message })
    }
  }
}

function passOf(data: EventData.TestPass): TestMessage | undefined {
  if (data.details.type === 'suite') return undefined
  return { type: data.skip === undefined && data.todo === undefined ? 'pass' : 'skip' }
}

function failOf(data: EventData.TestFail, path: string): TestMessage | undefined {
  if (data.todo !== undefined) return { type: 'skip' }
  const { error } = data.details
  const failureType = 'failureType' in error ? error.failureType : undefined
  if (failureType === 'subtestsFailed') return undefined
  if (failureType === 'cancelledByParent') return { type: 'fail', report: undefined }
  // node:test wraps the thrown value in an error that has no useful information.
  const thrown = failureType === 'testTimeoutFailure' ? error : (error.cause ?? error)
  if (thrown instanceof Error && 'code' in thrown && thrown.code === stopCode) {
    return { type: 'stop', reason: thrown.message }
  }
  return { type: 'fail', report: `${path}\n${describeThrown(thrown)}` }
}

async function endFile(data: EventData.TestPass | EventData.TestFail): Promise<void> {
  await send({ type: 'end', file: data.name, durationMs: data.details.duration_ms })
  files.emit('end')
  setTimeout(() => {
    void send({ type: 'open', resources: process.getActiveResourcesInfo() })
  }, lingerMs).unref()
}

/** Resolves when the message has left, because the process may end right after its last test. */
export function send(message: TestMessage): Promise<void> {
  return new Promise((resolve) => {
    process.send!(message, undefined, undefined, () => resolve())
  })
}

/** The error with its values and causes, without the frames of the runner. */
function describeThrown(thrown: unknown): string {
  const lines = inspect(thrown, { depth: 6 }).split('\n')
  const useful = lines.filter((line) => !/^\s+at .*\bnode:(internal|async_hooks)/.test(line))
  return useful.map((line) => `    ${line}`).join('\n')
}
